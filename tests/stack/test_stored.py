"""What a released version stored opens whole, and its services go on from it: the folder of a stack, started again."""

from __future__ import annotations

import json
import os
import sqlite3
import tarfile
import time
from calendar import SATURDAY, SUNDAY
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import pytest

from finality.core.log.genesis import FOLD_VERSION
from finality.core.notes import FORGOTTEN_NS
from finality.features.alerts.outbox.miss_records import RETENTION_MS
from finality.kafka.client.connection import KafkaSettings
from finality.settings import load_context
from serve.local_site import local_site, sign_in
from serve.served import OPTIONS, Served, request
from support import short_fold_wait
from support.cases.running import Running
from support.command import TIMEOUT_S, CommandResult, finality
from support.forking.product import COMMAND
from support.released_source import LAST_RELEASE
from support.servers.kafka_case import KafkaCase
from support.servers.stack_case import Folder
from support.waiting import until

pytestmark = pytest.mark.outside_data
SERVICES = (
    ("ingest",),
    ("reconciler",),
    ("projector",),
    ("copier", "--site", "dr", "--from", "primary"),
    ("standby", "--site", "dr"),
)
RUNS = "acme/canonical/later/run"
NEW = f"{RUNS}/new"
LAST = f"{RUNS}/last"
PAYMENT = "acme/payments/default/job/20"  # The sample's topic holds the jobs 0 to 19.
EXCUSED = "acme/canonical/etl/other/11"
REDACTED = "acme/canonical/etl/mail/11"
RETRIED = "acme/canonical/etl/linked/1"
SUCCESSOR = "acme/canonical/etl/linked/2"
DAY_S = 86_400
SETTINGS = '\n[topics.allow]\nacme = ["payments.*"]\n[index]\nretention_days = 36500\n'
LISTS = {  # file of the sample: the key of its records, and the command that printed it
    "jobs.json": ("jobs", "jobs list --limit 0"),
    "dead-letters.json": ("letters", "dead-letters list"),
    "contracts.json": ("contracts", "contracts list"),
    "silences.json": ("silences", "alerts silences"),
    "tokens.json": ("tokens", "api token list"),
    "sources.json": ("sources", "sources show"),
    "audit.json": ("changes", "audit"),
    "alerts.json": ("alerts", "alerts list"),
    "receipts.json": ("notifications", "alerts why acme/canonical/etl/report/11"),
    "report.json": ("contracts", "report {managed.period}"),
    "summaries.json": ("summaries", "summaries list"),
}
ARCHIVES = ("5c6b0b2b", "53d7e4ed", "13ee16f7", "17e79ca2", "e615541a")
OTHER_FILES = {"load.json", "backup-jobs.json"}


class Managed(NamedTuple):
    """The period and the runs of a sample's report, and the times of its operator's changes."""

    period: str
    runs: int
    paused: str
    pause_end: str
    retired: str
    excused: str


class Sample(NamedTuple):
    """lists: its files of expected answers. events: new ones to send. outcomes: (contract, outcome) that they cause."""

    fold_version: int
    lists: tuple[str, ...]
    events: list[dict[str, Any]]
    outcomes: dict[str, tuple[str, str]]
    managed: Managed | None = None


def managed_sample(fold_version: int, minute: str, managed: Managed) -> Sample:
    """These samples hold the same series. The new events happen in the given minute."""
    events = [
        {"job": NEW, "phase": "RUNNING", "at": f"{minute}:00Z"},
        {"job": NEW, "phase": "SUCCEEDED", "at": f"{minute}:10Z"},
        {"job": f"{RUNS}/open-1", "phase": "SUCCEEDED", "at": f"{minute}:20Z"},
        {"job": f"{RUNS}/mail", "series": "mail", "phase": "SUCCEEDED", "at": f"{minute}:20Z"},
        {"job": f"{RUNS}/report", "series": "report", "phase": "FAILED", "at": f"{minute}:20Z"},
        {"job": f"{RUNS}/minute", "series": "minutely", "phase": "SUCCEEDED", "at": f"{minute}:20Z"},
    ]
    outcomes = {
        NEW: ("default", "SATISFIED"),
        f"{RUNS}/open-1": ("default", "SATISFIED"),  # This job is open in the sample.
        f"{RUNS}/mail": ("mail", "SATISFIED"),  # The contract of a paused series still applies.
        f"{RUNS}/report": ("report", "VIOLATED"),  # This contract has a running rollout.
        f"{RUNS}/minute": ("default", "SATISFIED"),  # The contract of this series was removed.
    }
    lists = tuple(name for name in LISTS if name != "summaries.json" or fold_version >= 5)
    return Sample(fold_version, lists, events, outcomes, managed)


SAMPLES = {
    "2a43e19": Sample(
        1,
        ("jobs.json", "dead-letters.json"),
        [
            {"job": NEW, "phase": "RUNNING", "at": "2026-12-21T14:00:00Z"},
            {"job": NEW, "phase": "SUCCEEDED", "at": "2026-12-21T14:01:00Z"},
            {"job": f"{RUNS}/h0-0", "phase": "SUCCEEDED", "at": "2026-12-21T14:02:00Z"},  # open in the sample
        ],
        {NEW: ("default", "SATISFIED"), f"{RUNS}/h0-0": ("default", "SATISFIED")},
    ),
    "7594eb5": Sample(
        2,
        ("jobs.json", "dead-letters.json", "contracts.json", "silences.json", "tokens.json"),
        [
            {"job": NEW, "phase": "RUNNING", "at": "2026-12-25T18:32:00Z"},
            {"job": NEW, "phase": "SUCCEEDED", "at": "2026-12-25T18:32:10Z"},
            {"job": f"{RUNS}/open-0", "phase": "SUCCEEDED", "at": "2026-12-25T18:32:20Z"},  # open in the sample
            {"job": f"{RUNS}/failed", "name": "orders-etl", "phase": "FAILED", "at": "2026-12-25T18:32:20Z"},
            {"job": f"{RUNS}/mail", "name": "invoice-mail", "phase": "SUCCEEDED", "at": "2026-12-25T18:32:20Z"},
        ],
        {
            NEW: ("default", "SATISFIED"),
            f"{RUNS}/open-0": ("default", "SATISFIED"),
            f"{RUNS}/failed": ("orders-etl", "VIOLATED"),  # a stored contract still applies
            f"{RUNS}/mail": ("default", "SATISFIED"),  # a removed one does not
        },
    ),
    "5c6b0b2b": Sample(
        3,
        (
            "jobs.json",
            "dead-letters.json",
            "contracts.json",
            "silences.json",
            "tokens.json",
            "sources.json",
            "audit.json",
        ),
        [
            {"job": NEW, "phase": "RUNNING", "at": "2026-12-27T19:00:00Z"},
            {"job": NEW, "phase": "SUCCEEDED", "at": "2026-12-27T19:00:10Z"},
            {"job": f"{RUNS}/open-1", "phase": "SUCCEEDED", "at": "2026-12-27T19:00:20Z"},  # open in the sample
            {"job": f"{RUNS}/mail", "series": "mail", "phase": "SUCCEEDED", "at": "2026-12-27T19:00:20Z"},
            {"job": f"{RUNS}/minute", "series": "minutely", "phase": "SUCCEEDED", "at": "2026-12-27T19:00:20Z"},
        ],
        {
            NEW: ("default", "SATISFIED"),
            f"{RUNS}/open-1": ("default", "SATISFIED"),
            f"{RUNS}/mail": ("mail", "SATISFIED"),  # A failed run would stay open for five minutes.
            f"{RUNS}/minute": ("default", "SATISFIED"),
        },
    ),
    "53d7e4ed": managed_sample(
        4,
        "2026-12-30T04:30",
        Managed(
            period="--since 2026-11-30T04:27:32Z --until 2026-12-30T04:27:32Z",
            runs=75,
            paused="2026-12-30T04:26:33Z",
            pause_end="2027-12-31T04:26:33Z",
            retired="2026-12-30T04:26:36Z",
            excused="2026-12-30T04:26:40Z",
        ),
    ),
    "13ee16f7": managed_sample(
        4,
        "2027-01-01T17:43",
        Managed(
            period="--since 2026-12-02T17:40:59Z --until 2027-01-01T17:40:59Z",
            runs=77,
            paused="2027-01-01T17:39:51Z",
            pause_end="2028-01-02T17:39:51Z",
            retired="2027-01-01T17:39:56Z",
            excused="2027-01-01T17:40:04Z",
        ),
    ),
    "17e79ca2": managed_sample(
        5,
        "2027-01-04T13:20",
        Managed(
            period="--since 2026-12-05T13:17:50Z --until 2027-01-04T13:17:50Z",
            runs=77,
            paused="2027-01-04T13:16:36Z",
            pause_end="2028-01-05T13:16:36Z",
            retired="2027-01-04T13:16:40Z",
            excused="2027-01-04T13:16:46Z",
        ),
    ),
    "e615541a": managed_sample(
        6,
        "2027-01-05T19:12",
        Managed(
            period="--since 2026-12-06T19:09:36Z --until 2027-01-05T19:09:36Z",
            runs=79,
            paused="2027-01-05T19:07:46Z",
            pause_end="2028-01-06T19:07:46Z",
            retired="2027-01-05T19:07:52Z",
            excused="2027-01-05T19:08:04Z",
        ),
    ),
}


def ask(folder: Path, *words: str) -> CommandResult:
    """A command that must succeed; asked again while a starved broker does not answer (exit 3)."""
    done = until(lambda: (found := finality(*words, folder=folder)).code != 3 and found, " ".join(words))
    assert done.code == 0, done
    return done


@contextmanager
def later(folder: Path, *words: str) -> Iterator[Running]:
    """A service, stopped in the end."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    command = [*(short_fold_wait.COMMAND if words[0] == "reconciler" else COMMAND), "run", *words]
    running = Running(words[0], command, folder / f"{'-'.join(words[:2])}.log", folder, clean)
    try:
        yield running
    finally:
        running.stop()


@contextmanager
def services(folder: Path) -> Iterator[list[Running]]:
    """All services of both sites, stopped in the end."""
    with ExitStack() as stack:
        yield [stack.enter_context(later(folder, *words)) for words in SERVICES]


def lacking(old: list[dict[str, Any]], new: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The old records that are no longer told with all that was told of them; new keys are welcome."""
    return [was for was, now in zip(old, new, strict=True) if {key: now.get(key) for key in was} != was]


def copied(folder: Path) -> bool:
    """Whether the second site holds all of the log; what it holds must be the same."""
    found = ask(folder, "verify", "--against", "dr", "--json").document
    assert found["ok"], found
    return not any(row["behind"] for row in found["partitions"])


def has_switched(folder: Path) -> bool:
    """Whether every site is healthy and has the newest fold version."""
    status = finality("site", "status", "--json", folder=folder)
    return status.code == 0 and {site["fold"] for site in status.document["sites"]} == {FOLD_VERSION}


def check_whole_log(folder: Path, *, is_restored: bool = False) -> None:
    """Every entry since the genesis verifies. A restored site has its input only from the last snapshot on."""
    found = ask(folder, "verify", "--json").document
    assert found["ok"], found
    for row in found["partitions"]:
        assert row["expired"] == 0, row
        assert row["recomputed"] > 0, row
        assert row["recomputed"] + (row["chain_only"] if is_restored else 0) == row["entries"], row


def seconds_until(moment: str) -> float:
    return datetime.fromisoformat(moment).timestamp() - time.time()


def is_retained(moment: str) -> bool:
    """Whether a note that expires 400 days after this moment has at least one day left."""
    return seconds_until(moment) + FORGOTTEN_NS / 1e9 > DAY_S


def may_lack_receipts(managed: Managed) -> bool:
    """Whether the receipts of a sample's ended misses, which are kept for a week, have less than a day left."""
    return seconds_until(managed.paused) + RETENTION_MS / 1e3 < DAY_S


def without_expired(changes: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Changes that are stored as notes expire. They are compared until the day before."""
    is_note = {"token", "silence", "source", "setting", "policy", "series", "excuse", "redaction", "summary"}
    return [row for row in changes if row["kind"] not in is_note or is_retained(row["at"])]


def comparable(name: str, document: dict[str, Any], sample: Sample) -> dict[str, Any]:
    """Remove the parts of a command's output that depend on when the command runs, and return the rest."""
    if name == "audit.json":
        document["changes"] = without_expired(document["changes"])
    elif name == "alerts.json":
        for alert in document["alerts"]:
            del alert["silence"]  # The sample's silence covers every alert on Saturday nights.
    elif name == "dead-letters.json":  # A rejected canonical event now shows the job that it names.
        for letter in [letter for letter in document[LISTS[name][0]] if not letter["job"]]:
            del letter["job"]
    elif name == "jobs.json":  # Whether a cache or the log has given the answer depends on which services run.
        del document["read_model"]["trouble"]
        for partition in document["read_model"]["partitions"]:
            del partition["true_to"]
    elif name == "report.json":
        # A new report has its own time and a later position in the log. `verify --report` checks the stored ones.
        for key in ("made", "positions", "checksum"):
            del document[key]
        if sample.managed and not is_retained(sample.managed.pause_end):
            for contract in document["contracts"]:
                del contract["pauses"]
        if sample.managed and may_lack_receipts(sample.managed):
            (told,) = (
                contract["notifications"] for contract in document["contracts"] if contract["contract"] == "minutely"
            )
            told["notified"] += told.pop("unknown")
            for key in ("median_s", "p95_s", "longest_s"):
                del told[key]
    return document


def remove_added_words(alerts: list[dict[str, Any]]) -> None:
    """Since release 1.0.0, each run has gained `error` and `miss`, and one title has gained the value that missed.

    Another title called two slots without any run "2 runs", which has been corrected.
    """
    for alert in alerts:
        if alert["contract"] == "minutely":
            assert alert["title"].endswith(" (2 misses)")
            alert["title"] = alert["title"].replace(" (2 misses)", " (2 runs)")
        if alert["contract"] == "load":
            alert["title"], _, miss = alert["title"].partition(": ")
            assert miss == alert["root"]["miss"]
        for run in (alert["root"], *alert["worst"]):
            del run["error"]
            del run["miss"]


def check_index_and_source(folder: Path, stored: Path) -> None:
    """The API continues from the stored index without rebuilding it, and shows a new record of the Source's topic."""
    index = folder / ".finality/index/finality.primary.sqlite"
    with closing(sqlite3.connect(index)) as tables, tables:  # A rebuild would drop this row.
        tables.execute("insert into facts values ('test', 'kept')")
    site = load_context(str(folder / ".finality/stack/current.toml")).sites["primary"]
    record = {"uid": 20, "kind": "settle", "st": "KO", "when": 1798398000000}
    KafkaCase(KafkaSettings.of(site.kafka)).fill("payments.job-events", [json.dumps(record).encode()])
    jobs = json.loads((stored / "jobs.json").read_text())["jobs"]
    wanted = {job["key"]: job["outcome"] for job in jobs if job["outcome"]} | {PAYMENT: "VIOLATED"}
    with later(folder, "api", "--index", str(index), *OPTIONS) as running:
        api = Served(running)
        api.token = ask(
            folder, "api", "token", "add", "--name=test", "--role", "reader", "--tenant", "acme"
        ).out.strip()

        def missing() -> set[tuple[str, str]]:
            # Only a search also lists a job that was retried under a new ID.
            status, text = request(f"{api.url}/api/v1/jobs?tenant=acme&text=acme&limit=200", token=api.token)
            assert status in (200, 401, 503), text  # The API needs a moment to learn of the token.
            return wanted.items() - {(job["key"], job["outcome"]) for job in json.loads(text).get("jobs", ())}

        until(lambda: not missing(), lambda: f"{missing()} from {running}")
        if RETRIED in wanted:
            _, text = request(f"{api.url}/api/v1/jobs/{quote(RETRIED, safe='')}/contract-state", token=api.token)
            assert json.loads(text)["counted_as"] == SUCCESSOR
        assert api.events("index_outdated") == []
    with closing(sqlite3.connect(index)) as tables:
        assert tables.execute("select text from facts where name = 'test'").fetchall() == [("kept",)]


def check_stored_answers(folder: Path, stored: Path, sample: Sample) -> None:
    """Before any service runs, every list is the one that the release printed, and both sites' logs verify."""
    assert {path.name for path in stored.glob("*.json")} - OTHER_FILES == set(sample.lists)
    for name in sample.lists:
        rows, command = LISTS[name]
        old = comparable(name, json.loads((stored / name).read_text()), sample)
        words = command.format(managed=sample.managed).split()
        new = comparable(name, ask(folder, *words, "--json").document, sample)
        if (stored.name, name) == ("53d7e4ed", "alerts.json"):
            remove_added_words(new[rows])
        assert old[rows], name
        assert len(new[rows]) == len(old[rows]), name
        assert lacking(old[rows], new[rows]) == [], f"{name}: {new[rows][:3]}"
        other_fields = {key: value for key, value in old.items() if key != rows}
        assert {key: new[key] for key in other_fields} == other_fields, name
    assert ask(folder, "verify", "--json").document["ok"]
    assert ask(folder, "verify", "--against", "dr", "--json").document["ok"]


def check_stored_report(folder: Path, stored: Path, managed: Managed) -> None:
    """The stored report agrees with the certified log, and with the notes that its other parts come from."""
    found = ask(folder, "verify", "--report", str(stored / "report.json"), "--json").document
    assert found["ok"], found
    assert found["runs"] == managed.runs
    changed = {part["part"] for part in found["uncertified"] if part["changed"]}
    if not is_retained(managed.pause_end):
        changed.discard("pauses")
    if may_lack_receipts(managed):
        changed.discard("notifications")
    assert changed == set()


def check_stored_series(folder: Path, managed: Managed) -> None:
    """The series keep their details, sharing, retirement and pause. The sample's files only list these as changes."""
    load = ask(folder, "series", "show", "load", "--json").document
    assert load["owner"] == "données"
    assert load["runbook"] == "https://wiki.example.com/load"
    assert load["severity"] == "warning"
    assert load["shared_with"] == ["globex"]

    settle = ask(folder, "series", "show", "settle", "--json").document
    retirement = {"at": managed.retired, "by": "operator", "reason": "replaced", "until": ""}
    assert settle["retired"].items() >= retirement.items()

    if seconds_until(managed.pause_end) > DAY_S:
        mail = ask(folder, "series", "show", "mail", "--json").document
        pause = {"at": managed.paused, "by": "operator", "reason": "migration", "until": managed.pause_end}
        assert mail["paused"].items() >= pause.items()


def is_in_maintenance_window() -> bool:
    """Whether the samples' repeating pause is in effect. It begins on Saturdays at 22:00 UTC and lasts three hours."""
    now = datetime.now(UTC)
    return (now.weekday(), now.hour) in {(SATURDAY, 22), (SATURDAY, 23), (SUNDAY, 0)}


def check_stored_series_of_version_5(folder: Path, stored: Path) -> None:
    """A series keeps its repeating pause, another its new name, and a deleted one stays deleted."""
    old = json.loads((stored / "load.json").read_text())
    was_in_window = is_in_maintenance_window()
    load = ask(folder, "series", "show", "load", "--tenant", "acme", "--json").document
    # `paused` is not stored. It shows the window of the repeating pause that is open now.
    assert bool(load["paused"]) in (was_in_window, is_in_maintenance_window())
    if load["paused"]:
        assert load["paused"]["reason"] == old["repeating_pause"]["reason"]
        old["paused"] = load["paused"]
    assert lacking([old], [load]) == []
    assert ask(folder, "series", "show", "renamed", "--json").document["renamed_from"] == ["other"]
    assert "there is no series 'cleanup'" in finality("series", "show", "cleanup", folder=folder).err


def check_stored_series_of_version_6(folder: Path) -> None:
    """A renamed series keeps its old name as an alias, and its contract keeps the rewritten selector."""
    series = ask(folder, "series", "show", "mail", "--json").document
    assert series["name"] == "newsletter"
    assert series["renamed_from"] == ["mail"]
    assert "newsletter" in ask(folder, "contracts", "show", "mail", "--tenant", "acme").out


def check_stored_excuse_and_redaction(folder: Path, managed: Managed) -> None:
    excused = ask(folder, "jobs", "show", EXCUSED, "--json").document
    excuse = {"at": managed.excused, "by": "operator", "job": EXCUSED, "reason": "planned work"}
    assert excused["excuse"].items() >= excuse.items()

    redacted = ask(folder, "jobs", "show", REDACTED, "--json").document
    assert redacted["message"] == "[redacted]"
    assert redacted["labels"] == {"team": "[redacted]"}
    assert redacted["proof"]["entry"] == ""


def check_open_job_commands(folder: Path) -> None:
    """On the switched site, an operator can set a limit and close a job."""
    job = f"{RUNS}/never-ends"
    assert ask(folder, "jobs", "limit", job.partition("/")[0], "100000", "--json").document["limits"]
    (folder / "open.ndjson").write_text(json.dumps({"job": job, "phase": "RUNNING"}) + "\n")
    ask(folder, "replay", "open.ndjson", "--source", "canonical")
    until(lambda: finality("jobs", "close", job, "--dry-run", folder=folder).code == 0, "the job", timeout_s=TIMEOUT_S)
    assert ask(folder, "jobs", "close", job, "--json").document["closed"] == 1
    shown = ask(folder, "jobs", "show", job, "--json").document
    assert shown["outcome"] == "UNPROVEN"
    assert shown["marks"] == ["CLOSED"]


@pytest.mark.parametrize(
    "version", [pytest.param(name, marks=() if name == LAST_RELEASE else pytest.mark.release) for name in SAMPLES]
)
def test_released_store_opens_intact_and_its_services_resume(version: str, outside_data: Path, tmp_path: Path) -> None:
    """The drill report of a sample needs no server: see `tests/unit/released/test_released_drill.py`."""
    sample = SAMPLES[version]
    stored = outside_data / "stored" / version
    with tarfile.open(stored / "stack.tgz") as packed:
        packed.extractall(tmp_path, filter="data")
    stack = Folder(tmp_path)
    try:
        stack.run("up", "--timeout", str(TIMEOUT_S))
        check_stored_answers(tmp_path, stored, sample)
        if sample.managed:
            check_stored_report(tmp_path, stored, sample.managed)
            check_stored_series(tmp_path, sample.managed)
            check_stored_excuse_and_redaction(tmp_path, sample.managed)
        if sample.fold_version >= 5:
            check_stored_series_of_version_5(tmp_path, stored)
        if sample.fold_version >= 6:
            check_stored_series_of_version_6(tmp_path)
        if has_source := "sources.json" in sample.lists:
            with (stack.stacks / "current.toml").open("a") as config:
                config.write(SETTINGS)

        (tmp_path / "new.ndjson").write_text("".join(json.dumps(event) + "\n" for event in sample.events))
        ask(tmp_path, "setup", "apply")
        with services(tmp_path) as running:
            ask(tmp_path, "replay", "new.ndjson", "--source", "canonical")
            # Once a sample is 31 days old, the site holds log time and raises a CLOCK alert for five minutes.
            until(lambda: has_switched(tmp_path), lambda: f"the switch by {running[1]}", timeout_s=TIMEOUT_S)

            def told() -> bool:
                assert [service.code for service in running] == [None] * len(running), [str(one) for one in running]
                jobs = ask(tmp_path, "jobs", "list", "--limit", "0", "--json").document["jobs"]
                found = {job["key"]: (job["contract"], job["outcome"]) for job in jobs}
                return {key: found.get(key) for key in sample.outcomes} == sample.outcomes

            until(told, "outcomes of the new events", timeout_s=TIMEOUT_S)
            if has_source:
                check_index_and_source(tmp_path, stored)
            check_open_job_commands(tmp_path)
            until(lambda: copied(tmp_path), "the copy", timeout_s=TIMEOUT_S)
            ask(tmp_path, "site", "takeover", "--planned")
            until(lambda: running[0].code is not None, "the end of the old site's ingest")
            with later(tmp_path, "ingest", "--from", "primary", "--site", "dr"):
                (tmp_path / "last.ndjson").write_text(json.dumps({**sample.events[1], "job": LAST}) + "\n")
                ask(tmp_path, "replay", "last.ndjson", "--source", "canonical", "--site", "primary")
                until(lambda: LAST in ask(tmp_path, "jobs", "list", "--limit", "0").out, "the outcome at the new site")
            if sample.managed:
                assert ask(tmp_path, "verify", "--report", str(stored / "report.json"), "--json").document["ok"]
        check_whole_log(tmp_path)
    finally:
        stack.run("down", "--delete")


@pytest.mark.parametrize("version", ARCHIVES)
def test_a_released_archive_verifies(version: str, outside_data: Path, tmp_path: Path) -> None:
    with tarfile.open(outside_data / "stored" / version / "archive.tgz") as packed:
        packed.extractall(tmp_path, filter="data")
    found = ask(tmp_path, "verify", "--archive", "archive", "--json").document
    assert found["ok"]
    (stream,) = found["streams"]
    assert [row["ok"] and row["recomputed"] == row["entries"] > 0 for row in stream["partitions"]] == [True, True]


@pytest.mark.release
@pytest.mark.parametrize("version", ARCHIVES)
def test_a_released_archive_is_restored_and_its_site_switches(version: str, outside_data: Path, tmp_path: Path) -> None:
    with tarfile.open(outside_data / "stored" / version / "archive.tgz") as packed:
        packed.extractall(tmp_path, filter="data")
    stack = Folder(tmp_path)
    try:
        stack.run("up", "--timeout", str(TIMEOUT_S))
        ask(tmp_path, "archive", "restore", "--location", "archive")
        ask(tmp_path, "setup", "apply")
        (tmp_path / "new.ndjson").write_text(json.dumps({"job": NEW, "phase": "SUCCEEDED"}) + "\n")
        with services(tmp_path) as running:
            until(lambda: has_switched(tmp_path), lambda: f"the switch by {running[1]}", timeout_s=TIMEOUT_S)
            ask(tmp_path, "replay", "new.ndjson", "--source", "canonical")
            until(lambda: "SATISFIED" in finality("jobs", "show", NEW, folder=tmp_path).out, "the new outcome")
        check_whole_log(tmp_path, is_restored=True)
    finally:
        stack.run("down", "--delete")


@pytest.mark.parametrize("version", [pytest.param("17e79ca2", marks=pytest.mark.release), "e615541a"])
def test_a_released_backup_is_restored_and_its_site_continues(version: str, outside_data: Path, tmp_path: Path) -> None:
    stored = outside_data / "stored" / version
    with tarfile.open(stored / "backup.tgz") as packed:
        packed.extractall(tmp_path, filter="data")
    folder = tmp_path / "site"
    folder.mkdir()
    assert ask(folder, "verify", "--archive", str(tmp_path / "backup"), "--json").document["ok"]
    ask(folder, "restore", str(tmp_path / "backup"), "--old-site-stopped")
    old = json.loads((stored / "backup-jobs.json").read_text())["jobs"]
    with local_site(folder, tmp_path, "--private") as site:
        sign_in(site, folder)
        for job in old:
            site.shows(job["key"], job["outcome"])

        def listed() -> list[dict[str, Any]]:
            return ask(folder, "jobs", "list", "--limit", "0", "--json").document["jobs"]

        assert lacking(old, until(lambda: len(jobs := listed()) == len(old) and jobs, "the restored jobs")) == []
        assert "export" in ask(folder, "contracts", "list").out
        until(lambda: has_switched(folder), lambda: f"the switch by {site.process}")
        site.send(NEW, "SUCCEEDED")
        site.shows(NEW, "SATISFIED")
        check_whole_log(folder, is_restored=True)
