"""A synchronized group that Kafka refuses gets the advice that applies to the login."""

import json
import re

import pytest
from confluent_kafka import KafkaError

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.group_offsets import GroupOffsets
from support.tree import ROOT


@pytest.mark.parametrize(("mechanism", "is_iam"), [("AWS_MSK_IAM", True), ("SCRAM-SHA-512", False)])
def test_a_refused_group_names_the_policy_or_the_acls(mechanism, is_iam):
    settings = KafkaSettings({"bootstrap.servers": "127.0.0.1:1", "sasl.mechanism": mechanism})
    text = str(GroupOffsets(settings, "billing")._failed(KafkaError(KafkaError.GROUP_AUTHORIZATION_FAILED)))
    assert "group billing" in text
    assert ("IAM policy" in text) == is_iam
    assert ("setup apply --acls" in text) != is_iam


def test_the_iam_policy_lets_the_projector_move_a_synchronized_group():
    (policy,) = re.findall(r"```json\n(.*?)```", (ROOT / "docs/operate/CLUSTERS.md").read_text("utf-8"), re.S)
    group = "arn:aws:kafka:REGION:ACCOUNT:group/CLUSTER/*/SYNC_GROUP"
    (statement,) = [row for row in json.loads(policy)["Statement"] if group in row["Resource"]]
    assert statement["Action"] == ["kafka-cluster:DescribeGroup", "kafka-cluster:AlterGroup"]
