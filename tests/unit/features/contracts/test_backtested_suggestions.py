"""Suggestions flag no healthy history, and are also derived from lineage and from crontabs."""

import json
import os
import random
import subprocess
import uuid
from datetime import UTC, datetime

import pytest
import yaml
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.core.errors import UsageError

MONDAY = 1_699_833_600
DAY = 86_400


def command(*words):
    return CliRunner().invoke(app, list(map(str, words)), catch_exceptions=False)


def suggested(tmp_path, records, *options):
    (tmp_path / "events").write_text("".join(json.dumps(one) + "\n" for one in records))
    found = json.loads(command("suggest", tmp_path / "events", "--json", *options).stdout)
    return {one["series"]: one | yaml.safe_load(one["text"])["spec"] for one in found["contracts"]}


def run(day, delay=0, took=600, phase="SUCCEEDED", has_slot=False, **more):
    due = MONDAY + round(day * DAY) + 5 * 3600
    times = {"start": due + delay, "at": due + delay + took} | ({"slot": due} if has_slot else {})
    stamps = {name: f"{at}000000000" for name, at in times.items()}
    return {"job": f"default/canonical/x/run/{day}", "series": "s", "phase": phase, **stamps, **more}


@pytest.mark.parametrize(("days", "cron"), [(range(7), "*"), (range(5), "1-5"), ((0, 2, 4), "1,3,5")])
def test_runs_that_report_their_slot_get_a_cron_line(tmp_path, days, cron):
    dice = random.Random(1)
    found = suggested(tmp_path, [run(n, dice.randrange(90), has_slot=True) for n in range(14) if n % 7 in days])["s"]
    assert found["expect"]["cron"] == f"0 5 * * {cron}"
    assert found["missed_runs"] == 0
    assert found["alerts"] == {"groupBy": "series"}


def test_a_weekly_full_load_is_healthy_but_one_extreme_run_is_not(tmp_path):
    runs = [
        run(n, took=5_000 if n % 7 == 6 else 600, metrics={"rows": str(5 if n % 7 == 5 else 900 + n)})
        for n in range(14)
    ]
    assert suggested(tmp_path, runs)["s"]["flagged"] == 0
    assert suggested(tmp_path, [run(n, took=9_000 if n == 6 else 600) for n in range(14)])["s"]["flagged"] == 1


def test_a_late_start_widens_the_grace_and_an_absent_run_stays_missed(tmp_path):
    found = suggested(tmp_path, [run(n, 3_000 if n == 9 else 5) for n in range(30) if n != 20])["s"]
    assert found["flagged"] == 0
    assert found["missed_runs"] == 1
    assert found["expect"]["cron"] == "0 5 * * *"


def test_an_interval_that_would_miss_every_sunday_is_not_suggested(tmp_path):
    found = suggested(tmp_path, [run(day) for n in range(200) if int((day := n * 0.13) + 5 / 24) % 7 != 6])["s"]
    assert "expect" not in found
    assert found["missed_runs"] == 0


def test_a_history_that_ends_before_the_recording_keeps_its_schedule(tmp_path):
    found = suggested(tmp_path, [*(run(n) for n in range(8)), run(12, labels={"trigger": "manual"})])["s"]
    assert found["expect"]["cron"] == "0 5 * * *"
    assert found["missed_runs"] > 2


def test_skipped_runs_are_allowed_only_where_the_history_has_them(tmp_path):
    runs = [run(n, metrics={"rows": str(900 + n)}) for n in range(14)]
    assert list(suggested(tmp_path, runs)["s"]["targetState"]) == ["metrics"]
    found = suggested(tmp_path, [*runs, run(14, took=0, phase="SKIPPED")])["s"]
    assert found["targetState"] == {"phase": ["SUCCEEDED", "SKIPPED"], "metrics": {"rows": ">= 810"}}
    assert found["limits"] == suggested(tmp_path, runs)["s"]["limits"]
    assert found["flagged"] == 0


def lineage(name, day, minute, inputs, outputs, ending="COMPLETE"):
    for kind, offset in (("START", 0), (ending, 600)):
        yield {
            "eventType": kind,
            "eventTime": datetime.fromtimestamp(MONDAY + day * DAY + minute * 60 + offset, UTC).isoformat(),
            "producer": "https://example.com/producer",
            "schemaURL": "https://openlineage.io/spec/2-0-2/OpenLineage.json#/$defs/RunEvent",
            "run": {"runId": str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{name}{day}"))},
            "job": {"namespace": "etl", "name": name},
            "inputs": [{"namespace": "db", "name": one} for one in inputs],
            "outputs": [{"namespace": "db", "name": one} for one in outputs],
        }


def test_dependencies_follow_the_datasets_if_the_history_keeps_them(tmp_path):
    records = []
    for day in range(20):
        records += lineage("load", day, 60, ["raw", "mart"], ["raw"], "FAIL" if day == 7 else "COMPLETE")
        records += lineage("mart", day, 90, ["raw"], ["mart"])
        records += lineage("eager", day, 65 if day == 3 else 80, ["raw"], [])
        records += lineage("other", day, 120, ["elsewhere"], [])
    found = suggested(tmp_path, records, "--dependencies")
    after = {name: [term["series"] for term in one["after"]] for name, one in found.items() if "after" in one}
    assert after == {"etl.mart": ["etl.load"]}
    assert found["etl.mart"]["flagged"] == 1
    assert found["etl.eager"]["flagged"] == 0
    assert "does not always wait" in found["etl.eager"]["text"]
    assert not any("after" in one for one in suggested(tmp_path, records).values())
    with pytest.raises(UsageError, match="needs files"):
        command("suggest", "--history", "30d", "--dependencies")


def from_crontab(tmp_path, text, *options):
    (tmp_path / "tab").write_text(text)
    found = json.loads(command("suggest", "--crontab", tmp_path / "tab", "--json", *options).stdout)
    assert (tmp_path / "tab").read_text() == text
    return found


def test_a_crontab_gives_valid_contracts_and_names_the_lines_that_it_skips(tmp_path):
    text = "MAILTO=ops\n# old\n0 3 * * 1-5\tcd /srv && nice ./backup.sh\n@daily /opt/backup.py\nnonsense\n"
    text += "61 * * * * x\nCRON_TZ=Asia/Tokyo\n5 4 * * * finality exec --name My.Job -- x\n@reboot warm\n"
    found = from_crontab(tmp_path, text, "--zone", "Europe/Rome", "--output", tmp_path / "out")
    specs = {one["series"]: yaml.safe_load(one["text"])["spec"].get("expect", {}) for one in found["contracts"]}
    assert {name: (one.get("cron"), one.get("zone")) for name, one in specs.items()} == {
        "backup": ("0 3 * * 1-5", "Europe/Rome"),
        "backup-2": ("@daily", "Europe/Rome"),
        "My.Job": ("5 4 * * *", "Asia/Tokyo"),
        "warm": (None, None),
    }
    assert [one["series"] for one in found["skipped"]] == ["line 5", "line 6"]
    assert command("check", tmp_path / "out").exit_code == 0


@pytest.mark.parametrize("user", ["", "root "])
def test_a_wrapped_line_runs_the_same_command(tmp_path, user):
    (one,) = from_crontab(tmp_path, f"""0 3 * * * {user}echo "it's" '$HOME' 5\\% | tr i I; cat # note%input\n""")[
        "contracts"
    ]
    line = one["text"].splitlines()[1].removeprefix(f"#   0 3 * * * {user}")
    assert line.startswith("finality exec --name tr -- ")
    code, _, given = line.rpartition("%")
    shell = 'finality() { shift 4; "$@"; }; ' + code.replace("\\%", "%")
    done = subprocess.run(
        ["/bin/sh", "-c", shell], input=given, capture_output=True, text=True, check=True, env=os.environ
    )
    assert done.stdout == "It's $HOME 5%\ninput"
