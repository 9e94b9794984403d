"""The demo page's two-site block, line by line in one shell, on a stack of its own; and the documents that commands
print about a running site."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from typing import Any

import pytest

from finality.lab.demo import packaged
from finality.lab.expected_outcomes import truth_of_table
from support.command import CommandResult, faults_of, finality
from support.readme import block_with, checkout
from support.shell import TIMEOUT_S, Shell

pytestmark = pytest.mark.release
LINES = block_with("stack up").lines
KEY = "acme/canonical/nightly/training/ranking-0309"
TABLE = truth_of_table(packaged("models.expected.tsv").read_text("utf-8"))
TRUTH = {job: (row.phase, row.outcome) for job, row in TABLE.items()}
MARCH_10 = "1773100800000000000"  # of 2026


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """A shell that has gone through the block up to `replay`."""
    found = Shell(checkout(tmp_path_factory.mktemp("readme")))
    try:
        for line in LINES[: _place("replay") + 1]:
            assert tell(found, line) == 0, f"{line}\n{found.output()}"
        yield found
    finally:
        found.run(".venv/bin/finality stack down --delete")
        found.close()


def _place(words: str) -> int:
    (place,) = [place for place, line in enumerate(LINES) if words in line]
    return place


def ask(shell: Shell, *words: object) -> CommandResult:
    """A command's answer; one that could not reach a starved broker (exit 3) is asked again, as a script would."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        done = finality(*words, folder=shell.folder)
        if done.code != 3 or time.monotonic() > deadline:
            return done


def tell(shell: Shell, line: str) -> int:
    """The same for a line of the block that may be run twice."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        code = shell.run(line)
        away = code == 3 and re.search(r"finality (setup|contracts|jobs|site|verify)", line)
        if not away or time.monotonic() > deadline:
            return code


def document_of(shell: Shell, name: str, *words: str) -> Any:
    """What a command prints with --json: one document of its schema, and nothing beside it."""
    done = ask(shell, *words, "--json")
    assert done.code == 0, done
    assert done.err == "", done
    assert faults_of(name, done.document) == []
    return done.document


def all_jobs(shell: Shell) -> dict[str, Any]:
    """The listing, once every job in it stands as a person wrote it down."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        found: dict[str, Any] = document_of(shell, "jobs-list", "jobs", "list", "--limit", "0")
        if {job["key"]: (job["phase"], job["outcome"]) for job in found["jobs"]} == TRUTH:
            return found
        assert time.monotonic() < deadline, (found, shell.output())
        time.sleep(0.5)


def test_listing_shows_every_job(shell: Shell) -> None:
    jobs = all_jobs(shell)["jobs"]
    assert {job["contract"] for job in jobs} == {"nightly-models"}
    few = document_of(shell, "jobs-list", "jobs", "list", "--outcome", "violated", "--limit", "3")
    assert few["total"] == 4
    assert len(few["jobs"]) == 3
    people = ask(shell, "jobs", "list", "*/training/*", "--since", "2026-03-10", "--tenant", "acme")
    assert people.code == 0
    ended = [(job["key"], job["outcome"]) for job in jobs if "/training/" in job["key"] and job["ended"] >= MARCH_10]
    rows = [(line.split()[0], line.split()[5]) for line in people.out.splitlines()[1:]]
    assert sorted(rows) == ended
    end_of = {job["key"]: int(job["ended"] or 0) for job in jobs}
    assert [end_of[key] for key, _ in rows] == sorted((end_of[key] for key, _ in ended), reverse=True)


def test_a_job_shows_its_proof(shell: Shell) -> None:
    all_jobs(shell)
    job = document_of(shell, "jobs-show", "jobs", "show", KEY)
    assert job["outcome"] == "VIOLATED"
    assert job["delta"] == {"metrics.accuracy": "UNMET"}
    assert json.loads(job["proof"]["entry"])["job"] == KEY
    assert job["proof"]["voters"] == ["r1"]
    people = ask(shell, "jobs", "show", KEY)
    assert people.code == 0
    assert job["proof"]["chain"] in people.out


def test_invalid_arguments_get_a_one_line_hint(shell: Shell) -> None:
    for words, says in (
        (("jobs", "list", "--outcome", "VIOLTED"), "VIOLATED"),
        (("verify", "--partition", "4"), "0 to 3"),
        (("verify", "--site", "primry"), "primary"),
    ):
        done = ask(shell, *words)
        assert done.code == 2, done
        assert says in done.err, done
        assert done.err.count("\n") == 1, done


def test_unknown_and_malformed_job_keys_exit_with_2(shell: Shell) -> None:
    absent = ask(shell, "jobs", "show", "default/google-borg/default/job/1")
    assert absent.code == 2
    assert "finality jobs list" in absent.err
    assert ask(shell, "jobs", "show", "no-key").code == 2


def test_the_refold_agrees(shell: Shell) -> None:
    all_jobs(shell)
    verdict = document_of(shell, "verify", "verify")
    assert (verdict["ok"], len(verdict["partitions"])) == (True, 4)
    assert document_of(shell, "verify", "verify", "--partition", "2")["partitions"][0]["partition"] == 2


def test_setup_contracts_and_stack_commands_print_the_expected_json(shell: Shell) -> None:
    assert document_of(shell, "setup-check", "setup", "check") == {"differences": [], "between_sites": []}
    assert (
        document_of(shell, "setup-apply", "setup", "apply", "--partitions", "4", "--log-time", "events")["written"]
        == {}
    )
    listed = document_of(shell, "contracts-list", "contracts", "list")
    assert [row["name"] for row in listed["contracts"]] == ["nightly-models"]
    states = document_of(shell, "stack-status", "stack", "status")
    assert {row["state"] for row in states["processes"]} == {"ready"}


def test_remaining_documented_commands_succeed(shell: Shell) -> None:
    """Last in this file: it ends with the stack's end."""
    all_jobs(shell)
    for line in LINES[_place("replay") + 1 :]:
        assert tell(shell, line) == 0, f"{line}\n{shell.output()}"
    assert not (shell.folder / ".finality" / "stack" / "default").exists()
    assert "Traceback" not in shell.output()
