"""Large Argo Workflows: only changed nodes are reported, and pages, the queue and batches are limited by size."""

from __future__ import annotations

from collections import Counter

import orjson
import pytest

from finality.core.errors import DependencyError
from finality.core.event import Event
from finality.features.kubernetes.changed_nodes import ChangedNodes
from finality.features.kubernetes.client import Resource
from finality.features.kubernetes.leader_term import Term
from finality.features.kubernetes.streams import Item, ItemQueue, Stream
from support.systems.argo_api import WORKFLOWS, collecting, workflow
from support.waiting import until

STREAM = Stream(Resource("argoproj.io", "v1alpha1", "workflows"), "")


@pytest.fixture
def report(tmp_path):
    """Gives frames to a collector, and returns the name and phase of each event that it sends."""
    sent = []
    with collecting(tmp_path, 0, dict, sent.extend) as (_, _, collector):

        def take(*frames):
            sent.clear()
            for kind, found in frames:
                collector.take(Item(STREAM, kind, found))
            collector.commit()
            return [(event.name, event.phase) for event in sent]

        yield take


def test_an_update_reports_the_workflow_and_its_changed_nodes(report):
    assert len(report(("ADDED", workflow(0, 50)))) == 51
    for done in range(1, 50):
        changed = [("flow-0", "RUNNING"), (f"step-{done - 1}", "SUCCEEDED")]
        assert report(("MODIFIED", workflow(0, 50, done, 1 + done))) == changed
    ended = workflow(0, 50, 50, 60)
    ended["status"]["phase"] = ended["metadata"]["labels"]["workflows.argoproj.io/phase"] = "Succeeded"
    assert report(("MODIFIED", ended)) == [("flow-0", "SUCCEEDED"), ("step-49", "SUCCEEDED")]


def test_a_users_label_and_a_return_to_an_earlier_state_are_changes(report):
    report(("ADDED", workflow(0, 3)), ("MODIFIED", workflow(0, 3, 1, 2)))
    assert report(("MODIFIED", workflow(0, 3, 0, 3)))[1:] == [("step-0", "RUNNING")]
    labelled = workflow(0, 3, 0, 4)
    labelled["metadata"]["labels"]["team"] = "etl"
    assert len(report(("MODIFIED", labelled))) == 4


def test_unchanged_nodes_end_when_their_workflow_is_deleted_or_vanishes(report):
    report(*(("MODIFIED", workflow(number, 3, 0, version)) for number in range(3) for version in (1, 2)))
    assert [phase for _, phase in report(("DELETED", workflow(0, 3, 0, 3)))] == ["CANCELLED"] * 4
    listed = report(("LISTING", {}), ("LISTED", workflow(1, 3, 0, 2)), ("COMPLETE", {}))
    assert Counter(phase for _, phase in listed) == {"RUNNING": 4, "CANCELLED": 4, "INCONCLUSIVE": 4}
    assert len(report(("ADDED", workflow(2, 3, 0, 9)))) == 4, "its nodes were reported as lost"


def test_a_failed_send_loses_no_change(tmp_path):
    sent = []
    failures = [DependencyError("away")]

    def send(events):
        if failures:
            raise failures.pop()
        sent.extend(events)

    with collecting(tmp_path, 0, dict, send) as (_, _, collector):
        collector.take(Item(STREAM, "ADDED", workflow(0, 3)))
        with pytest.raises(DependencyError):
            collector.commit()
        collector.take(Item(STREAM, "MODIFIED", workflow(0, 3, 0, 2)))
        collector.commit()
    assert [event.name for event in sent] == ["flow-0", "step-0", "step-1", "step-2", "flow-0"]


def test_the_least_recently_updated_workflow_is_forgotten_first():
    changed = ChangedNodes(most_nodes=2)

    def reported(name):
        return len(changed.among("stream", [Event(job=name), Event(job=f"{name}/node")], False))

    assert [reported(name) for name in "abacab"] == [2, 2, 1, 2, 1, 2]


@pytest.mark.parametrize(
    ("sizes", "most_pages"), [([100] * 600, 4), ([600_000] * 40, 12), ([100] * 10 + [1_000_000] * 40, 22)]
)
def test_a_list_is_complete_and_its_pages_are_limited_by_size(tmp_path, sizes, most_pages):
    with collecting(tmp_path, len(sizes), lambda n: {"n": n, "text": "x" * sizes[n]}, print) as (_, client, _):
        pages = [page for page, _ in client.pages(WORKFLOWS, {})]
    assert [item["n"] for page in pages for item in page] == list(range(len(sizes)))
    assert max(len(orjson.dumps(page)) for page in pages) <= 8 << 20
    assert len(pages) <= most_pages


@pytest.mark.parametrize("found", [workflow(0, 100), orjson.loads('{"a":' * 300 + "1" + "}" * 300)])
def test_a_large_or_deep_object_fills_the_queue_until_it_is_taken(found):
    items = ItemQueue(4)
    small = Item(STREAM, "BOOKMARK", {})
    large = Item(STREAM, "ADDED", found)
    items.put_nowait(large)
    assert items.full()
    assert (items.get_nowait(), items.empty()) == (large, True)
    for _ in range(4):
        items.put_nowait(small)


def test_a_batch_is_limited_by_its_events(tmp_path, monkeypatch):
    monkeypatch.setattr("finality.features.kubernetes.collector._BATCH_EVENTS", 100)
    sizes = []
    with collecting(tmp_path, 20, lambda n: workflow(n, 49), lambda events: sizes.append(len(events))) as parts:
        context, client, collector = parts
        term = Term(context.kubernetes, client, collector, has_site=False)
        try:
            until(lambda: term.step(lambda: True) >= 0 and sum(sizes) == 1_000, "all events")
        finally:
            term.close(is_leader=False)
    assert max(sizes) <= 100
