"""Components read node reports from the notes."""

from finality.core.notes import Notes
from finality.core.results.node_reports import NODES, NodeReport, Point, nodes_in

NOW = 1_800_000_000 * 10**9


def notes_with(ident, report):
    notes = Notes()
    NODES.put(notes, ident, report, NOW)
    return notes


def test_a_report_is_read_with_its_history_then_becomes_stale_and_disappears():
    report = NodeReport(node="n1", at=NOW // 10**6, cpu_drift=0.2, history=(Point(1, 0.5), Point(61, None, 0.25)))
    notes = notes_with("n1", report)
    assert nodes_in(notes, NOW) == {"n1": report}
    assert not report.is_stale(NOW + 180 * 10**9)
    assert report.is_stale(NOW + 181 * 10**9)
    assert nodes_in(notes, NOW + 86_400 * 10**9) == {}


def test_the_report_of_one_tenant_does_not_describe_a_shared_node():
    assert nodes_in(notes_with("acme/n1", NodeReport(node="n1")), NOW) == {}
