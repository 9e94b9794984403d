"""`finality report` prints the remarks on a few contracts, and counts the others."""

from finality.cli.report import show_figures
from finality.features.objectives.documents import Compliance, ComplianceReport


def test_the_remarks_on_missed_objectives_come_first_and_the_rest_are_counted(capsys):
    figures = {"target": 99.0, "outcomes": {}, "met": 1, "missed": 0, "attained": 100.0, "days": []}
    figures |= {"budget": None, "remaining": None, "first_outcomes": {"VIOLATED": 1}}
    rows = [
        Compliance(tenant="acme", contract=f"c{number}", version="v", verdict=verdict, **figures)
        for number, verdict in enumerate(["met"] * 499 + ["missed"])
    ]
    show_figures(ComplianceReport(site="primary", since="then", until="now", history_since="", contracts=rows))
    _, *remarks, last = capsys.readouterr().err.splitlines()
    assert [line.partition(":")[0] for line in remarks] == [f"acme/c{number}" for number in (499, *range(9))]
    assert last == "the remarks on 490 further contracts are shown by --contract or --html"
