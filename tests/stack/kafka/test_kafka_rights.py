"""A right that Kafka's access rules do not give is named before anything is written."""

from __future__ import annotations

from pathlib import Path

import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from finality.core.errors import UsageError
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.setup.permissions import require_rights
from finality.lab.stack import Stack
from support.servers.stack_fixture import DEADLINE_S
from support.waiting import until

RULES = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


def test_missing_permission_is_reported(tmp_path: Path) -> None:
    stack = Stack.start(tmp_path, with_dr=False, overrides=RULES, deadline_s=DEADLINE_S, tied=True)
    try:
        settings = KafkaSettings.of({"bootstrap.servers": stack.primary.bootstrap})
        admin = open_admin(settings, "test")
        admin.create_topics([NewTopic("free", 1, 1), NewTopic("kept", 1, 1)])["kept"].result(60)
        wanted = {"free": ("READ", "WRITE", "DELETE"), "kept": ("READ", "WRITE", "DELETE")}
        until(lambda: require_rights(settings, wanted) is None, "the topics")
        rules = [
            AclBinding(ResourceType.TOPIC, "kept", ResourcePatternType.LITERAL, "User:*", "*", right, answer)
            for right, answer in (
                (AclOperation.ALL, AclPermissionType.ALLOW),
                (AclOperation.DELETE, AclPermissionType.DENY),
            )
        ]
        for future in admin.create_acls(rules).values():
            future.result(60)
        with pytest.raises(UsageError, match=r"is missing permissions at .*: DELETE on topic kept; see"):
            until(lambda: require_rights(settings, wanted) is not None, "the rule to be known")
    finally:
        stack.delete()
