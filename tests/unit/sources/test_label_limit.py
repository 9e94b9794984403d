"""The labels that a contract names survive the limit on a job's labels."""

import json

import pytest

from finality.core.jobs.describing.description import MAX_LABELS, describe
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.legacy_series_names import Dependants
from finality.sources.registry import source_by_name
from support.across_runs.dependent_runs import contract

MANY = {f"attribute{number:02}": "x" for number in range(40)}
LABELS = MANY | {"region": "eu", "trigger": "manual"}


def mapped(spec, labels=LABELS, tenant="default"):
    dependants = Dependants([contract("load", spec)])
    source = with_rules(source_by_name("canonical"), RuleSettings(dependants=lambda: dependants))
    record = {"job": f"{tenant}/canonical/prod/run/1", "phase": "FAILED", "labels": labels}
    return source.map(json.dumps(record).encode(), ()).events[0]


@pytest.mark.parametrize(
    "spec",
    [
        {"splitBy": ["region"]},
        {"selector": {"labels": {"region": "eu"}}},
        {"alerts": {"routes": [{"labels": {"region": "eu"}, "receivers": ["team"]}]}},
        {"followedBy": [{"series": "report", "within": "1h", "sameLabels": ["region"]}]},
        {"predicates": [{"name": "europe", "cel": "labels.region == 'eu'"}]},
        {"predicates": [{"name": "europe", "cel": "labels['region'] == 'eu'"}]},
    ],
)
def test_the_state_machine_keeps_a_named_label(spec):
    kept = describe(None, mapped(spec), (0, 0, 0), 0).whole.labels
    assert kept["region"] == "eu"
    assert kept["trigger"] == "manual"
    assert len(kept) == MAX_LABELS - 1


def test_an_event_is_unchanged_unless_a_named_label_would_be_lost():
    assert mapped({"splitBy": ["attribute03"]}).labels == LABELS
    assert mapped({"splitBy": ["region"]}, tenant="other").labels == LABELS
    assert mapped({"splitBy": ["region"]}, MANY).labels == MANY
