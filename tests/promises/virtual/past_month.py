"""Creates and verifies the report of a past month on the real services, while runs, contracts and sites change."""

import json
import tempfile
from pathlib import Path

import msgspec

from finality.features.objectives.compliance import checksum_of
from finality.features.objectives.documents import ComplianceReport
from promises.managed_series import Teams
from promises.model import Fault
from promises.virtual.substitution import load_product

MONTH = ("report", "--month", "2023-10", "--contract", "load")


def verify(teams, report, is_forged=False):
    """Run `verify --report`. A forged report gets a matching checksum first."""
    checksum = checksum_of(msgspec.convert(report, ComplianceReport)) if is_forged else report["checksum"]
    return teams.site.command("verify", "--report", teams.day.write("report.json", report | {"checksum": checksum}))


def with_one_count_changed(value):
    if isinstance(value, dict):
        yield from (value | {key: changed} for key in value for changed in with_one_count_changed(value[key]))
    elif isinstance(value, list):
        for at, item in enumerate(value):
            yield from ([*value[:at], changed, *value[at + 1 :]] for changed in with_one_count_changed(item))
    elif type(value) is int:
        yield value + 1


def check_forgeries(teams, report):
    (row,) = report["contracts"]
    invented = {"job": "acme/canonical/prod/run/again", "by": "operator", "at": report["made"], "reason": "none"}
    excused = {"excuses": [invented, *row["excuses"]], "runs": row["runs"] | {"missed": 0, "excused": 2}}
    rows = ([], [row, row], [row | {"verdict": "met"}], [row | {"amendments": []}], [row | excused])
    forgeries = [*with_one_count_changed(report), *(report | {"contracts": one} for one in rows)]
    assert len(forgeries) > 35
    for forged in forgeries:
        code, text = verify(teams, forged, is_forged=True)
        assert code == 4, (text, forged)
        assert "REPORT_DIFFERS" in text, (text, forged)
    assert verify(teams, report | {"site": "other"})[0] == 4


def play(teams):
    teams.apply("acme", "load", objective={"met": "90%"})
    then = teams.site.wall_ns() - 20 * 86_400 * 10**9
    for ident, phase in {"good": "SUCCEEDED", "again": "FAILED", "fixed": "FAILED", "excused": "FAILED"}.items():
        job = teams.run("acme", "load", ident, phase, start=str(then), end=str(then + 10**9), attempt=1)
    first = teams.command(*MONTH)
    teams.run("acme", "load", "again", "FAILED", attempt=2)
    teams.run("acme", "load", "fixed", attempt=2)
    teams.command("jobs", "excuse", job, "--reason", "a holiday")
    teams.apply("acme", "load", objective={"met": "10%"})
    teams.run("acme", "load", "today", "FAILED")
    teams.run("beta", "stray", "today")
    teams.apply("acme", "sync", expect={"cron": "*/2 * * * *", "grace": "30s"}, objective={"met": "99.999%"})
    amended = teams.command(*MONTH)
    assert [one["sender"] for one in amended["contracts"][0]["amendments"]] == ["acme", "acme"], amended
    check_forgeries(teams, amended)

    teams.site.begin_fault(loss := Fault("failover", "", 0, 0))
    teams.run("acme", "load", "lost")
    forked = teams.command(*MONTH)
    teams.site.end_fault(loss)
    teams.site.wait(240)
    teams.site.run(teams.day.command("site", "failover", "--to", "dr", "--fenced", "powered off"))
    teams.site.use_standby()
    teams.site.wait(30)
    assert verify(teams, forked)[0] == 4
    served = teams.request("acme", f"report?contract=load&since={first['since']}&until={first['until']}")
    for report in (first, amended, teams.command(*MONTH), served):
        (row,) = report["contracts"]
        assert row["first_outcomes"] == {"SATISFIED": 1, "VIOLATED": 3}
        assert row["target"] == 90
        assert row["verdict"] == "missed"
        code, text = verify(teams, report)
        assert code == 0, text
        assert "the audit trail" in text, text
    assert [row["runs"][name] for name in ("met", "repaired", "missed", "excused")] == [1, 1, 1, 1]
    check_today(teams)


def check_today(teams):
    today = teams.command("report", "--since", "1h")
    rows = {row["contract"]: row for row in today["contracts"]}
    notifications = rows["load"]["notifications"]
    assert notifications["misses"] == 1, notifications
    assert notifications["notified"] == 1, notifications
    assert notifications["median_s"] < 60, notifications
    assert rows["sync"]["verdict"] == "incomplete", json.dumps(today)
    assert rows["sync"]["runs"]["not_judged"] > 1, json.dumps(today)
    assert verify(teams, today)[0] == 0
    assert len(today["without_contract"]) == 1
    assert teams.request("acme", "report")["without_contract"] == []
    teams.run("acme", "load", "tomorrow")
    for name, code in {"load": 0, "sync": 1, "laod": 1}.items():
        assert teams.site.command("report", "--since", "1h", "--check", "--contract", name)[0] == code, name
    teams.command("contracts", "remove", "load", "--tenant", "acme")
    assert teams.site.command(*MONTH, "--check")[0] == 1


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        play(Teams(Path(folder), [Fault("failover", "", 0, 0)]))
