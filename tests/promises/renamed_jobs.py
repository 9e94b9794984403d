"""A renamed or deleted job, on the real services in virtual time. Each story needs its own process.

The arguments are the name of a story and, optionally, the URL of an empty PostgreSQL database for the job index.
"""

import json
import sys
import tempfile
from pathlib import Path
from unittest.mock import patch

from promises.changing_jobs import EVERY_5_MINUTES, rejection_message, run, series_by_name, wait_for_next_slot
from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product

AT_LEAST_ONE_ROW = {"metrics": {"rows": ">= 1"}}
UUID = "0b7d2c1e-58a4-4f0d-9c55-3e6a1f20d7b9"


def rename(teams, *words):
    result = teams.command("series", "rename", *words, "--tenant", "acme")
    teams.site.wait(5)
    return result


def messages(teams):
    """Return the type of each message to acme, or the reason for an ending."""
    return [one["data"].get("why") or one["type"].rpartition(".")[2] for one in teams.sent("acme")]


def statuses(teams):
    return {name: row["status"] for name, row in series_by_name(teams).items()}


def selector(teams, contract):
    return teams.command("contracts", "show", contract, "--tenant", "acme")["document"]["spec"]["selector"]["series"]


def settings(teams, name):
    found = teams.command("series", "show", name)
    return [found["owner"], found["shared_with"], bool(found["paused"])]


def open_run_fails(teams):
    teams.apply("acme", "load", deadline="10m")
    event = {"job": "acme/canonical/prod/run/open", "series": "load", "start": str(teams.site.wall_ns())}
    teams.request("acme", "events/canonical", event | {"phase": "RUNNING"})
    teams.site.wait(30)
    rename(teams, "load", "import")
    teams.request("acme", "events/canonical", event | {"phase": "FAILED", "end": str(teams.site.wall_ns())})
    teams.site.wait(60)
    assert messages(teams) == ["opened"]
    assert statuses(teams) == {"import": "failing"}


def history_and_alert_continue(teams):
    teams.apply("acme", "load", targetState=AT_LEAST_ONE_ROW, alerts={"groupBy": "series"})
    jobs = [run(teams, "load", metrics={"rows": "5"}), run(teams, "load", "FAILED")]
    rename(teams, "load", "import")
    jobs.append(run(teams, "load", metrics={"rows": "0"}))
    assert teams.outcome(jobs[-1]) == "VIOLATED", "the old name still has the contract"
    teams.site.wait(70)
    assert messages(teams).count("opened") == len(teams.request("acme", "job-alerts")) == 1
    jobs.append(run(teams, "import", metrics={"rows": "5"}))
    assert messages(teams)[-1] == "recovered"
    assert "closed" not in messages(teams)
    assert {name: row["success_rate"] for name, row in series_by_name(teams).items()} == {"import": 0.5}
    (row,) = teams.request("acme", "timeline")["rows"]
    assert len(row["runs"]) == 4
    for name in ("load", "import"):
        assert {job["key"] for job in teams.request("acme", f"jobs?series={name}")["jobs"]} == set(jobs)
    assert teams.request("acme", "series/detail?tenant=acme&name=load")["series"]["renamed_to"] == "import"
    assert teams.command("series", "set", "load", "--owner", "data")["name"] == "import"


def dependants_continue(teams):
    teams.apply("acme", "extract")
    teams.apply("acme", "report", after=[{"series": "extract", "within": "6h"}])
    teams.command("series", "share", "extract", "--with", "beta")
    teams.apply("beta", "audit", after=[{"series": "extract", "tenant": "acme", "within": "5m"}])
    run(teams, "extract")
    rename(teams, "extract", "import")
    assert teams.outcome(run(teams, "report")) == "SATISFIED"
    teams.site.wait(400)
    run(teams, "import")
    assert teams.outcome(run(teams, "audit", tenant="beta")) == "SATISFIED"
    assert [row["name"] for row in teams.request("beta", "series/shared")] == ["import"]
    assert messages(teams) == []


def old_file_is_applied(teams):
    teams.apply("acme", "load", expect=EVERY_5_MINUTES)
    wait_for_next_slot(teams)
    run(teams, "load")
    rename(teams, "load", "import")
    teams.apply("acme", "load", expect=EVERY_5_MINUTES)
    assert selector(teams, "load") == "load"
    teams.site.wait(450)
    assert messages(teams) == ["opened"]
    assert statuses(teams) == {"import": "late"}


def each_host_stays_expected(teams):
    """The pattern matches only the old name."""
    expect = EVERY_5_MINUTES | {"per": "series"}
    teams.apply("acme", "backups", selector={"series": "backup-*"}, splitBy=["host"], expect=expect)
    for names in (("backup-db", "backup-db"), ("dump", "backup-db"), ("dump",)):
        assert messages(teams) == []
        wait_for_next_slot(teams)
        for name, host in zip(names, ("db1", "db2"), strict=False):
            run(teams, name, labels={"host": host})
        rename(teams, "backup-db", "dump")
        teams.site.wait(120)
    assert [job["host"] for one in teams.sent("acme") for job in one["data"]["jobs"]] == ["db2"]
    assert statuses(teams) == {"dump": "late"}


def missed_slot_returns_with_an_undo(teams):
    teams.apply("acme", "backups", selector={"series": "backup-*"}, expect=EVERY_5_MINUTES | {"per": "series"})
    wait_for_next_slot(teams)
    run(teams, "backup-db")
    rename(teams, "backup-db", "backup-main")
    wait_for_next_slot(teams)
    teams.site.wait(120)
    rename(teams, "backup-db", "backup-main", "--undo")
    assert statuses(teams) == {"backup-db": "late"}
    wait_for_next_slot(teams)
    run(teams, "backup-db")
    teams.site.wait(120)
    assert statuses(teams) == {"backup-db": "ok"}
    assert [one for one in messages(teams) if one != "reminder"] == ["opened", "recovered"]


def rename_would_close_a_circle(teams):
    teams.apply("acme", "extract")
    teams.apply("acme", "report", after=[{"series": "extract", "within": "6h"}])
    run(teams, "extract")
    assert "would make 'report' run after itself" in rejection_message(teams, "rename", "extract", "report")
    assert teams.outcome(run(teams, "report")) == "SATISFIED"


def both_names_have_a_contract(teams):
    for name in ("load-orders", "import"):
        teams.apply("acme", name, expect=EVERY_5_MINUTES)
    assert "already has the contract import" in rename(teams, "load-orders", "import")["remarks"][0]
    for name in ("load-orders", "import"):
        wait_for_next_slot(teams)
        run(teams, name)
        teams.site.wait(150)
    assert messages(teams) == []
    assert statuses(teams) == {"import": "ok"}


def rename_is_undone(teams):
    teams.apply("acme", "load", objective={"met": "99%", "over": "7d"})
    run(teams, "load")
    rename(teams, "load", "import")
    run(teams, "load", "FAILED")
    teams.command("series", "set", "import", "--owner", "data")
    report = teams.site.folder / "report.json"
    report.write_text(json.dumps(teams.request("acme", "report")))
    assert json.loads(report.read_text())["aliases"] == [{"tenant": "acme", "name": "load", "series": "import"}]

    assert "it was renamed to 'import'" in rejection_message(teams, "rename", "load", "other", "--undo")
    rename(teams, "load", "import", "--undo")
    assert selector(teams, "load") == "load"
    assert statuses(teams) == {"load": "failing"}
    assert series_by_name(teams)["load"]["owner"] == "data"
    run(teams, "import")
    assert statuses(teams) == {"load": "failing", "import": "ok"}
    run(teams, "load")
    assert [one for one in messages(teams) if one != "reminder"] == ["opened", "recovered"]
    check = teams.command("verify", "--report", str(report))
    assert check["ok"], check
    assert [part["changed"] for part in check["uncertified"] if part["part"] == "aliases"] == [["acme/load"]]


def run_arrives_during_a_restart(teams):
    teams.apply("acme", "load", targetState=AT_LEAST_ONE_ROW)
    run(teams, "load", metrics={"rows": "5"})
    teams.site.begin_fault(stop := Fault("stop", "reconciler", 0, 0))
    rename(teams, "load", "import")
    job = run(teams, "load", metrics={"rows": "0"})
    teams.site.end_fault(stop)
    teams.site.wait(120)
    assert teams.outcome(job) == "VIOLATED"


def mistaken_merge_is_undone(teams):
    teams.apply("acme", "payroll", expect=EVERY_5_MINUTES)
    teams.apply("acme", "load", alerts={"groupBy": "series"})
    wait_for_next_slot(teams)
    run(teams, "load", "FAILED")
    run(teams, "payroll")
    teams.command("series", "set", "load", "--owner", "data")
    teams.command("series", "set", "payroll", "--owner", "finance")
    teams.command("series", "share", "load", "--with", "beta")
    teams.command("series", "pause", "load", "--for", "30d")
    before = [settings(teams, name) for name in ("load", "payroll")]
    rename(teams, "load", "payroll")
    teams.site.wait(100)
    assert settings(teams, "payroll") == ["finance", ["beta"], True]
    assert messages(teams)[-1] == "recovered"

    rename(teams, "load", "payroll", "--undo")
    assert [settings(teams, name) for name in ("load", "payroll")] == before
    teams.site.wait(400)
    assert sorted(alert["series"] or alert["contract"] for alert in teams.request("acme", "job-alerts")) == [
        "load",
        "payroll",
    ]


def edits_apply_to_both_names(teams):
    for name in ("load", "import"):
        run(teams, name)
        teams.command("series", "set", name, "--owner", name)
        teams.command("series", "share", name, "--with", "beta")
        teams.command("series", "pause", name, "--for", "1h")
    rename(teams, "load", "import")
    teams.command("series", "set", "import", "--owner", "new")
    teams.command("series", "unshare", "import", "--with", "beta")
    teams.command("series", "resume", "import")
    teams.site.wait(5)
    assert settings(teams, "import") == ["new", [], False]
    assert teams.request("beta", "series/shared") == []


def monitor_is_edited_after_a_rename(teams):
    run(teams, "load")
    teams.command("series", "monitor", "load", "--tenant", "acme", "--every", "1h", "--yes")
    rename(teams, "load", "import")
    teams.command("series", "monitor", "import", "--tenant", "acme", "--every", "2h", "--update", "--yes")
    assert [one["name"] for one in teams.request("acme", "contracts")] == ["load"]


def follow_up_survives_an_undo(teams):
    teams.apply("acme", "load", followedBy=[{"series": "report", "within": "10m"}])
    run(teams, "report")
    rename(teams, "load", "import")
    job = run(teams, "import")
    rename(teams, "load", "import", "--undo")
    run(teams, "report")
    teams.site.wait(700)
    assert teams.outcome(job) == "SATISFIED"
    assert messages(teams) == []


def ping_pairs_across_a_rename_and_an_edit(teams):
    def ping(ending):
        assert teams.site.request("GET", f"/api/v1/ping/{UUID}{ending}", teams.tokens["acme"], b"")[0] == 200

    teams.apply("acme", "load", pingId=UUID, deadline="10m")
    teams.site.wait(10)
    ping("/start")
    rename(teams, "load", "import")
    teams.apply("acme", "load", selector={"series": "import"}, pingId=UUID, deadline="10m")
    teams.site.wait(30)
    ping("")
    teams.site.wait(800)
    assert messages(teams) == []
    assert [len(row["runs"]) for row in series_by_name(teams).values()] == [1]


def lost_note_is_written_again(teams):
    """The API stops between the command and its note."""
    run(teams, "load")
    with patch("finality.features.series.editor.Editor.store_rename"):
        rename(teams, "load", "import")
    teams.site.wait(120)
    assert statuses(teams) == {"import": "ok"}


def rename_survives_a_forced_failover(teams):
    teams.apply("acme", "load", targetState=AT_LEAST_ONE_ROW)
    run(teams, "load", metrics={"rows": "5"})
    rename(teams, "load", "import")
    teams.site.wait(400)  # The saved state now has the rename.
    teams.site.begin_fault(loss := Fault("failover", "", 0, 0))
    teams.site.end_fault(loss)
    teams.site.wait(240)
    teams.site.run(teams.day.command("site", "failover", "--to", "dr", "--fenced", "powered off"))
    teams.site.use_standby()
    teams.site.wait(120)
    assert teams.outcome(run(teams, "import", metrics={"rows": "0"})) == "VIOLATED"
    assert statuses(teams) == {"import": "failing"}
    rename(teams, "load", "import", "--undo")
    teams.site.wait(120)
    assert statuses(teams) == {"load": "ok", "import": "failing"}


def failing_job_is_monitored(teams):
    run(teams, "load", "FAILED")
    teams.command("series", "monitor", "load", "--tenant", "acme", "--yes")
    run(teams, "load", "FAILED")
    teams.site.wait(70)
    assert len(teams.request("acme", "job-alerts")) == 1
    run(teams, "load")
    teams.site.wait(30)
    assert [one for one in messages(teams) if one != "reminder"] == ["opened", "recovered"]


def renamed_job_is_monitored(teams):
    """The proposal uses the runs of both names."""
    for name in ("load", "load", "import"):
        run(teams, name)
    rename(teams, "load", "import")
    monitor = teams.command("series", "monitor", "load", "--tenant", "acme", "--yes")
    assert "0 of 3 runs" in monitor["history"]
    assert selector(teams, "import") == "import"


def deletion_is_undone(teams):
    teams.apply("acme", "load", targetState=AT_LEAST_ONE_ROW)
    teams.command("series", "set", "load", "--owner", "data")
    teams.command("series", "share", "load", "--with", "beta")
    teams.command("series", "pause", "load", "--every", "Sun 03:00", "--for", "1h")
    run(teams, "load", "FAILED")
    run(teams, "other")
    assert "no deletion" in rejection_message(teams, "delete", "load", "--undo")
    remarks = teams.command("series", "delete", "load")["remarks"]
    teams.site.wait(10)
    assert remarks[-1].endswith("finality series delete load --tenant acme --undo")
    summary = teams.request("acme", "summary")
    assert summary["outcomes"] == {"SATISFIED": 1}
    assert summary["all_owing"] == 0
    body = json.dumps({"tenant": "acme", "name": "load", "undo": True}).encode()
    assert teams.site.request("POST", "/api/v1/series/delete", teams.tokens["beta"], body)[0] == 404

    undone = teams.command("series", "delete", "load", "--undo")
    assert undone["contracts"] == ["load"]
    assert "stays closed" in undone["remarks"][0]
    restored = teams.command("series", "show", "load")
    assert [restored[field] for field in ("owner", "shared_with", "retired")] == ["data", ["beta"], None]
    assert restored["repeating_pause"]["every"] == "Sun 03:00"
    assert teams.outcome(run(teams, "load", metrics={"rows": "0"})) == "VIOLATED"
    assert messages(teams) == ["opened", "closed", "opened"]


def undo_names_the_failure_that_stays_closed(teams):
    def delete_and_undo(name):
        teams.command("series", "delete", name)
        teams.site.wait(10)
        return teams.command("series", "delete", name, "--undo")["remarks"]

    def run_on_both_hosts(name, ident, phase_on_db1):
        wait_for_next_slot(teams)
        for host, phase in (("db1", phase_on_db1), ("db2", "SUCCEEDED")):
            teams.site.wait(5)
            now = teams.site.wall_ns()
            report = {"name": name, "id": f"{host}-{ident}", "host": host, "phase": phase}
            teams.request("acme", "script-runs", [report | {"start": now - 10**9, "end": now}])
        teams.site.wait(90)

    # Without `splitBy`, db2 recovers db1 until both hosts have run in the same two slots.
    for name, spec in (("vacuum", {"expect": EVERY_5_MINUTES}), ("split", {"splitBy": ["host"]})):
        teams.apply("acme", name, **spec)
        run_on_both_hosts(name, 1, "SUCCEEDED")
        run_on_both_hosts(name, 2, "FAILED")
        assert statuses(teams)[name] == "failing"
        (remark,) = delete_and_undo(name)
        assert f"{name}@db1-2" in remark
        assert "stays closed" in remark
    run(teams, "healed", "FAILED")
    run(teams, "healed")
    assert delete_and_undo("healed") == []


STORIES = {
    one.__name__: one
    for one in (
        open_run_fails,
        history_and_alert_continue,
        dependants_continue,
        old_file_is_applied,
        each_host_stays_expected,
        missed_slot_returns_with_an_undo,
        rename_would_close_a_circle,
        both_names_have_a_contract,
        rename_is_undone,
        run_arrives_during_a_restart,
        mistaken_merge_is_undone,
        edits_apply_to_both_names,
        monitor_is_edited_after_a_rename,
        follow_up_survives_an_undo,
        ping_pairs_across_a_rename_and_an_edit,
        lost_note_is_written_again,
        rename_survives_a_forced_failover,
        failing_job_is_monitored,
        renamed_job_is_monitored,
        deletion_is_undone,
        undo_names_the_failure_that_stays_closed,
    )
}

if __name__ == "__main__":
    load_product()
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory() as folder:
        faults = [Fault("failover", "", 0, 0)] if sys.argv[1].endswith("failover") else []
        STORIES[sys.argv[1]](Teams(Path(folder), faults, Setup(index_url="".join(sys.argv[2:]))))
