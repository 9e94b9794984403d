"""`finality jobs close` and `finality jobs limit` against a real fold, with Kafka replaced by function calls."""

from __future__ import annotations

import json
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from typer.testing import CliRunner

from finality.cli.jobs import app
from finality.core.errors import DependencyError, UsageError
from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.log.genesis import FOLD_VERSION
from finality.core.records import COMMAND
from finality.site.changes import fold_switch
from finality.site.open_jobs import commands
from support.command import faults_of
from support.histories.long_partition import DAY, START, YEAR, LongPartition, key


class Site:
    """One partition that processes each command at once, unless it is stopped."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, fold: int = FOLD_VERSION) -> None:
        self.part = part = LongPartition(fold=fold)
        self.commands: list[Any] = []
        self.answers: dict[int, dict[str, Any]] = {}
        self.is_stopped = False
        handle = SimpleNamespace(genesis=part.genesis, kafka=None, names=None)
        monkeypatch.setattr("finality.cli.direct_access.chosen_site", lambda *_: handle)
        monkeypatch.setattr("finality.api.operations.open_jobs.current_state", lambda *_: part.state)
        monkeypatch.setattr(fold_switch, "tips_of", lambda _: {0: SimpleNamespace(fold=part.state.fold_version)})
        monkeypatch.setattr(commands, "read_control", lambda *_: self)
        monkeypatch.setattr(commands, "give_command", self._give)
        monkeypatch.setattr(commands, "await_command", lambda *_: self.answers)

    def _give(self, _: object, build: Callable[[int, int], CommandRecord]) -> Any:
        self.part.number += 1
        value = encode(build(1, self.part.number))
        self.commands.append(SimpleNamespace(place=(1, self.part.number), value=value))
        self.answers = {} if self.is_stopped else {0: self.part.record(COMMAND, value)[0]}
        return self.commands[-1]


def run(*words: str) -> str:
    return CliRunner().invoke(app, words, catch_exceptions=False).stdout


def document(*words: str) -> Any:
    found = json.loads(run(*words, "--json"))
    assert faults_of(f"jobs-{words[0]}", found) == []
    return found


def test_old_jobs_of_a_tenant_are_listed_by_a_dry_run_and_then_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    part = Site(monkeypatch).part
    old = {key("dated"): {"at": START}, key("future"): {"at": START + YEAR}, key("timeless"): {}}
    for job, fields in {**old, key("alive"): {}, key("disputed"): {}, key(1, tenant="default2"): {}}.items():
        part.event("RUNNING", job, **fields)
    part.command(op="quarantine", job=key("disputed"))
    part.days(9)
    part.event("RUNNING", key("alive"))
    words = ("close", "--older-than", "7d", "--tenant", "default")
    planned = document(*words, "--dry-run")
    assert ([row["key"] for row in planned["jobs"]], planned["skipped"], len(part.state.jobs)) == (list(old), 1, 6)
    assert "9d" in run(*words, "--dry-run")
    assert document(*words) == {**planned, "closed": 3, "dry_run": False}
    assert {(part.last(job)["outcome"], *part.last(job)["marks"]) for job in old} == {("UNPROVEN", "CLOSED")}
    assert len(part.state.jobs) == 3


def test_many_old_jobs_can_be_closed_right_after_the_switch(monkeypatch: pytest.MonkeyPatch) -> None:
    site = Site(monkeypatch, fold=2)
    for number in range(150):
        site.part.event("RUNNING", key(f"{number}{'x' * 300}{chr(34) * 100}"), at=START)
    site.part.wait(100 * DAY)
    for words in (("close", "--older-than", "90d"), ("limit", "default", "5")):
        with pytest.raises(UsageError, match="until the upgrade of this site is complete"):
            run(*words)
    site.part.command(op="fold", fold=7)
    assert document("close", "--older-than", "90d")["closed"] == 150
    assert len(site.commands) == 3


def test_one_job_is_closed_or_the_reason_is_given(monkeypatch: pytest.MonkeyPatch) -> None:
    site = Site(monkeypatch)
    for number in (1, 2, 3):
        site.part.event("RUNNING", key(number))
    site.part.command(op="quarantine", job=key(2))
    assert document("close", key(1))["closed"] == 1
    for number, reason in ((1, "already has its outcome"), (2, "jobs release"), (4, "no open job")):
        with pytest.raises(UsageError, match=reason):
            run("close", key(number))
    site.is_stopped = True
    with pytest.raises(DependencyError, match="reconcilers are running"):
        run("close", key(3))


@pytest.mark.parametrize(
    "words",
    [(), ("--tenant", "t"), (key(1), "--older-than", "1d"), (key(1), "--tenant", "t"), ("x",), ("--older-than", "7")],
)
def test_a_selection_must_be_explicit_and_valid(words: tuple[str, ...]) -> None:
    with pytest.raises(UsageError, match=r"specify either|is not a valid"):
        run("close", *words)


def test_limits_are_set_listed_and_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    part = Site(monkeypatch).part
    assert document("limit", "r&d/é", "1")["limits"] == [
        {"open_jobs": 1, "per_partition": 1, "tenant": "r%26d%2F%C3%A9"}
    ]
    assert "500" in run("limit", "acme", "500")
    assert [row["tenant"] for row in document("limit")["limits"]] == ["acme", "r%26d%2F%C3%A9"]
    assert document("limit", "r%26d%2F%C3%A9", "0") == {"limits": []}
    assert part.state.tenants.limits == {"acme": 500}
