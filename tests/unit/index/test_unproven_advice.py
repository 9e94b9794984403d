"""The advice for an UNPROVEN run names what its own source can send."""

import pytest

from finality.index.unproven_advice import what_to_send
from finality.sources.registry import SOURCES

ITEMS = ("phase", "runTime", "latency", "finishBy", "retries", "metrics.rows", "relative.rows", "after.load")
OWN_FORMATS = ("canonical", "cloudevents")
OWN_FIELDS = ("RUNNING event", "mapping", "`at`", "`metrics`", "`attempt`", "`revision`", "`series`", "SUCCEEDED")


def advice(source, item, value="MISSING", mapping=""):
    return what_to_send(f"acme/{source}/default/job/1", "UNPROVEN", [item], {item: value}, mapping)


@pytest.mark.parametrize("source", ["script", *(kind.name for kind in SOURCES if kind.name not in OWN_FORMATS)])
def test_a_system_with_its_own_format_is_not_asked_for_canonical_fields(source):
    lines = [advice(source, item, value) for item in ITEMS for value in ("MISSING", "CONFLICT")]
    lines.append(advice(source, "phase", "INCONCLUSIVE"))
    assert all(lines)
    assert [line for line in lines if any(field in line for field in OWN_FIELDS)] == []


@pytest.mark.parametrize(
    ("source", "mapping", "remedy"),
    [
        ("slurm", "", "`sacct` with the columns `Start` and `End`"),
        ("slurm", "relay", "`sacct` with the columns `Start` and `End`"),
        ("script", "", "ping `/start`"),
        ("openlineage", "", "START event"),
        ("canonical", "", "add `start` to the RUNNING event"),
        ("pay", "", "in a mapping, use `startedAt`"),
        ("pay", "pay", "; map `startedAt`"),
    ],
)
def test_a_missing_start_gets_the_remedy_of_its_source(source, mapping, remedy):
    assert remedy in advice(source, "runTime", mapping=mapping)
