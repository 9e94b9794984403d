"""The dashboard and the command line keep their released answers, agree with each other, and survive an outage."""

import json
import os
import re
import subprocess
import sys

import pytest

from operations.route_pairs import CHANGES
from support.tree import ROOT

PINNED = json.loads((ROOT / "tests/operations/pinned_answers.json").read_text())
QUERIES_IN_OUTAGE = (
    "jobs list",
    "jobs show",
    "alerts why",
    "alerts list",
    "contracts list",
    "contracts expected",
    "rollouts status",
)
# The lists and the streams of jobs are two queries on one index, because their released filters and cursors differ.
SHARED_FUNCTIONS = {
    "jobs show": "jobs.find_run",
    "jobs rerun": "jobs.request_rerun",
    "alerts list": "alerts.list_job_alerts",
    "alerts why": "alerts.explain_notifications",
    "alerts silences": "alerts.list_silences",
    "alerts silence": "alerts.create_silence",
    "alerts unsilence": "alerts.remove_silence",
    "alerts close": "alerts.close_job_alert",
    "contracts apply": "contracts.store_contracts",
    "contracts list": "contracts.visible_contracts",
    "contracts expected": "contracts.find_expected_runs",
    "rollouts status": "rollouts.list_rollouts",
    "rollouts promote": "rollouts.promote_rollout",
    "rollouts abort": "rollouts.abort_rollout",
    "actions list": "actions.find_action_requests",
    "actions decide": "actions.decide_action_request",
    "dead-letters list": "dead_letters.visible_dead_letters",
    "site status": "site.show_site_status",
}
_TIME = re.compile(r"\d{4}-\d\d-\d\d(.)\d\d:\d\d(:\d\d(?:\.\d+)?)?|\b17\d{11}(\d{6})?\b")
_DEPEND_ON_TICKS = ("position", "block_offset")
_CHAIN = re.compile(r"(?<=chain )[0-9a-f]{16}")  # It covers the ticks too.


@pytest.fixture(scope="module")
def seen():
    variables = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    variables |= {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    words = [sys.executable, "-m", "operations.stories"]
    done = subprocess.run(words, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def differences(pinned, answer, path=""):
    """Where an answer lacks or contradicts a pinned one. Fields may be added, and a time only keeps its format."""
    if path.endswith("/proof/entry"):  # The entry is a JSON object in a string, because its exact bytes are hashed.
        yield from differences(json.loads(pinned), json.loads(answer), f"{path}/decoded")
    elif isinstance(pinned, dict) and isinstance(answer, dict):
        for name, value in pinned.items():
            if name not in answer:
                yield f"{path}/{name} is gone"
            elif name not in _DEPEND_ON_TICKS:
                yield from differences(value, answer[name], f"{path}/{name}")
    elif isinstance(pinned, list) and isinstance(answer, list) and len(pinned) == len(answer):
        for number, pair in enumerate(zip(pinned, answer, strict=True)):
            yield from differences(*pair, f"{path}/{number}")
    elif _without_times(pinned) != _without_times(answer):
        yield f"{path} is {answer!r}, but was {pinned!r}"


def _without_times(value):
    text = _CHAIN.sub("HASH", json.dumps(value))
    return _TIME.sub(lambda time: f"TIME{time[1]}{bool(time[2])}{bool(time[3])}", text)


def test_both_routes_of_twenty_operations_keep_their_released_answers(seen):
    assert len({name.partition(",")[0] for name in PINNED}) == 20
    assert list(differences(PINNED, seen["dashboard"] | seen["command"])) == []


@pytest.mark.parametrize(
    ("answer", "count"),
    [
        ({"a": [1, "2027-01-01T10:00:00Z"], "b": 2}, 0),
        ({"a": [1, "2027-01-01 10:00:00Z"]}, 1),
        ({"a": [2, "2026-03-10T02:30:00Z"]}, 1),
        ({"a": [1]}, 1),
        ({}, 1),
    ],
)
def test_the_comparison_finds_changed_answers(answer, count):
    assert len(list(differences({"a": [1, "2026-03-10T02:30:00Z"]}, answer))) == count


@pytest.mark.parametrize(("entry", "count"), [('{"a":1,"b":2}', 0), ('{"a":2}', 1), ("{}", 1)])
def test_the_entry_of_a_proof_may_only_gain_fields(entry, count):
    assert len(list(differences({"proof": {"entry": '{"a":1}'}}, {"proof": {"entry": entry}}))) == count


@pytest.mark.parametrize(("name", "function"), SHARED_FUNCTIONS.items())
def test_both_routes_reach_one_function(seen, name, function):
    for side in ("dashboard", "command"):
        assert function in seen["calls"]["functions"][f"{name}, {side}"]


def test_no_query_reads_the_notes_topic_from_its_start(seen):
    assert seen["calls"]["rereads"] == []


def test_queries_answer_with_their_age_while_kafka_is_down(seen):
    for name in QUERIES_IN_OUTAGE:
        for side in ("dashboard", "command"):
            answer = seen["outage"]["during"][f"{name}, {side}"]
            assert answer["status"] == 200, (name, side)
            assert 295 <= int(answer["stale_s"]) <= 340, (name, side)
    assert {(answer["status"], answer["stale_s"]) for answer in seen["outage"]["after"].values()} == {(200, None)}


def test_commands_warn_of_old_data_and_a_check_does_not_use_it(seen):
    commands = dict(seen["outage"]["commands"])
    assert commands.pop("report --check")["code"] == 3
    for line, done in commands.items():
        assert done["code"] == 0, (line, done)
        assert done["err"].count("from 5m") == 1, (line, done)
        assert "load" in done["out"] or "sync" in done["out"] or "acme: sent" in done["out"], line
    (shown,) = [done for line, done in commands.items() if line.startswith("jobs show")]
    assert "disk full" in shown["out"]
    assert "history is unavailable" in shown["err"]


def test_a_standby_answers_from_its_copy_with_a_warning_while_the_active_site_is_down(seen):
    before = seen["standby"]["before"]
    during = seen["standby"]["during"]
    assert [line for line, done in before.items() if done["code"] or "warning" in done["err"]] == []
    for line in before.keys() - {"audit"}:
        assert (during[line]["code"], "load" in during[line]["out"] or "sync" in during[line]["out"]) == (0, True), line
        assert "cannot refresh its data" in during[line]["err"], line
    assert int(seen["standby"]["dashboard"]) >= 295


def test_changes_are_rejected_while_kafka_is_down_and_never_take_effect(seen):
    during = seen["outage"]["during"]
    assert {answer["status"] for name, answer in during.items() if name.partition(",")[0] in CHANGES} == {503}
    assert seen["outage"]["changes"] == 0


def test_the_table_of_jobs_starts_with_the_newest_and_json_keeps_its_order(seen):
    triage = seen["triage"]
    assert triage["table"]["out"].splitlines()[1].startswith(triage["dashboard jobs"][0]["key"])
    keys = [job["key"] for job in json.loads(triage["json"]["out"])["jobs"]]
    newest = json.loads(triage["newest json"]["out"])["jobs"]
    assert newest == json.loads(triage["newest of pattern"]["out"])["jobs"]
    assert [newest[0]["display_name"], newest[-1]["outcome"]] == [triage["dashboard jobs"][0]["display_name"], ""]
    assert keys == [f"acme/canonical/prod/run/a-{number:02}" for number in range(50)]


def test_both_lists_of_alerts_show_the_acknowledgement_the_owner_and_the_runbook(seen):
    triage = seen["triage"]
    assert [triage[name]["code"] for name in ("as reader", "as stranger", "acknowledge")] == [2, 2, 0]
    (row,) = json.loads(triage["alerts json"]["out"])["alerts"]
    for field in ("acknowledged", "owner", "runbook"):
        assert row[field] == triage["dashboard alerts"][0][field]
    for text in (row["acknowledged"]["owner"], "payments", "https://wiki.example.com/load"):
        assert text in triage["alerts"]["out"]


def test_after_a_410_a_receiver_gets_no_job_alert_no_change_and_no_system_alert(seen):
    gone = seen["gone receiver"]
    assert gone["before"] == ["CHANGE", "VIOLATED"]
    assert gone["witness"] == ["CHANGE", "SYSTEM", "VIOLATED"]
    assert gone["requests"] == 1
