"""A request that needs approval runs only after a person gave it in time, and the record says who that was."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from typer.testing import CliRunner

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.api.operations.actions import decide_action_request
from finality.api.operations.caller import Caller
from finality.cli import actions as commands
from finality.core.errors import DependencyError, Forbidden, UsageError
from finality.core.log.genesis import FOLD_VERSION
from finality.core.notes import note_key
from finality.features.actions.executor_loop import Executor
from finality.features.actions.known_actions import KnownAction, KnownActions, actions_in
from finality.features.actions.manual_rerun import check_answers, rerun_command
from finality.features.actions.request_history import APPROVALS, Approval, Done, decide, orders_in
from finality.features.contracts import admission
from finality.site.audit.stored_changes import noted_changes
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.command import faults_of
from support.contract_documents import contract
from support.web.order_target import ActionTarget

MINUTE = 60 * 10**9
JOB = "acme/canonical/prod/nightly/1"
KNOWN = KnownActions({"acme": {"rerun": KnownAction(1_800)}, "default": {"a": KnownAction(), "b": KnownAction(600)}})


class Desk:
    """An executor with one request that waits for approval."""

    def __init__(self, target: ActionTarget, more: str = "") -> None:
        self.target = target
        spec = f'http: {{url: "{target.url}/run"}}\n  approval: {{expires: 30m{more}}}'
        self.case = ExecutorCase(action_of(spec), targets=(target.url,))
        self.ident = enqueue_request(self.case, 1, requested_by="bob")
        self.restart()

    def restart(self) -> Executor:
        self.executor = self.case.begin()
        self.executor.step()
        return self.executor

    @property
    def done(self) -> Done:
        return orders_in(self.case.notes.notes, self.case.now)[self.ident]

    def say(self, decided: Approval) -> None:
        self.case.notes.notes.put_note(
            note_key(APPROVALS.kind, self.ident), msgspec.to_builtins(decided), self.case.now
        )
        self.case.notes.settle(1)


@pytest.fixture
def desk() -> Iterator[Desk]:
    with closing(ActionTarget()) as target:
        made = Desk(target)
        yield made
        made.case.close()


@pytest.mark.parametrize("is_approved", [True, False])
def test_a_decision_survives_restarts_and_is_recorded(desk: Desk, is_approved: bool) -> None:
    desk.restart()
    assert desk.done.state == "awaiting approval"
    assert desk.target.seen == []
    assert desk.case.topic.committed == 0
    desk.say(decide(desk.done, is_approved, "ann", "checked", desk.case.now // 10**6))
    with pytest.raises(UsageError, match="ann has already"):
        decide(desk.done, not is_approved, "eve", "", desk.case.now // 10**6)
    desk.case.run(desk.restart(), 1)
    assert desk.case.results == [(desk.ident, is_approved)]
    assert len(desk.target.seen) == is_approved
    approval = desk.done.approval
    assert approval is not None
    assert approval.by == "ann"
    assert approval.comment == "checked"
    assert desk.done.requested_by == "bob"


def test_an_approval_that_comes_too_late_runs_nothing(desk: Desk) -> None:
    desk.case.now += 30 * MINUTE
    now = desk.case.now // 10**6
    with pytest.raises(UsageError, match="has passed"):
        decide(desk.done, True, "ann", "", now)
    desk.say(Approval(now + 1, "approved", "ann", now))
    desk.case.run(desk.executor, 1)
    assert desk.done.answer == "it was not approved in time"
    assert desk.target.seen == []


def test_the_command_line_lists_and_approves(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    shared = SimpleNamespace(notes=desk.case.notes.notes, write=lambda: None, away={})
    monkeypatch.setattr("finality.api.backend.notes.DirectNoteStore._shared", shared)
    for module in ("api.backend.notes", "api.backend.backend"):
        monkeypatch.setattr(f"finality.{module}.time", SimpleNamespace(time_ns=desk.case.wall_ns))

    def ask(*words: str) -> Any:
        return CliRunner().invoke(commands.app, words)

    assert desk.ident in ask("list", "--waiting").output
    assert "no action request has the ID" in str(ask("reject", "7").exception)
    assert ask("approve", desk.ident, "--owner", "ann").exit_code == 0
    assert desk.ident not in ask("list", "--waiting").output
    desk.case.run(desk.executor, 1)
    listed = json.loads(ask("list", "--json").stdout)
    assert listed["orders"][0]["approval"]["by"] == "ann"
    assert faults_of("actions-list", listed) == []


def test_the_executor_publishes_its_actions(desk: Desk) -> None:
    assert actions_in(desk.case.notes.notes, desk.case.now) == KnownActions({"acme": KNOWN.tenants["acme"]})


@pytest.mark.parametrize(
    ("action", "known", "warning"),
    [
        ("a", KNOWN, ""),
        ("rerun", None, ""),
        ("rerun", KNOWN, "tenant default has no action 'rerun'"),
        ("b", KNOWN, "before its approval expires"),
    ],
)
def test_applying_a_contract_warns_of_an_action_that_cannot_run(
    monkeypatch: pytest.MonkeyPatch, action: str, known: KnownActions | None, warning: str
) -> None:
    monkeypatch.setattr(admission, "actions_at", lambda site: known)
    site: Any = SimpleNamespace(genesis=SimpleNamespace(fold_version=FOLD_VERSION))
    found = admission.admit(site, contract({"compensations": [{"on": "VIOLATED", "action": action}]}), [])
    assert [warning in fault.render() for fault in found] == ([True] if warning else [])


def test_an_operator_s_rerun_names_an_action_of_the_tenant() -> None:
    command = rerun_command(JOB, "", "ann", KNOWN)
    assert command.name == "rerun\nann"
    assert command.upto == 2_700
    for job, action, known, reason in (
        (JOB, "a", KNOWN, "has no action 'a'"),
        ("default/s/i/run/1", "", KNOWN, "choose one of a, b"),
        (JOB, "rerun", None, "no executor"),
    ):
        with pytest.raises(UsageError, match=reason):
            rerun_command(job, action, "ann", known)


def test_a_rerun_counts_as_requested_only_if_a_partition_confirms_it() -> None:
    elsewhere = {"op": "rerun", "error": "NO_SUCH_JOB"}
    check_answers({0: elsewhere, 1: {"op": "rerun"}}, 2)
    for other, error, reason in (
        (elsewhere, UsageError, "unknown"),
        ({"op": "rerun", "error": "JOB_IS_OPEN"}, UsageError, "no outcome yet"),
        ({"op": "epoch"}, DependencyError, "not confirmed"),
    ):
        with pytest.raises(error, match=reason):
            check_answers({0: elsewhere, 1: other}, 2)


@pytest.mark.parametrize("is_older_api", [False, True])
def test_a_second_person_must_approve_and_is_audited(is_older_api, monkeypatch):
    with closing(ActionTarget()) as target, closing((desk := Desk(target, ", secondPerson: true")).case) as case:
        notes = case.notes.notes
        monkeypatch.setattr("time.time_ns", lambda: case.now)

        def approve(name, owner="", is_remote=True):
            backend = Backend(dict)
            backend.notes = NoteStore(
                lambda kind, ident, fields, ends: notes.put_note(note_key(kind, ident), fields, case.now, ends)
            )
            backend.notes.take(notes, case.now)
            caller = Caller(Principal(name, "operator", None), is_remote=is_remote)
            decide_action_request(caller, backend, desk.ident, True, owner=owner)

        for caller in (("bob",), ("bob", "ann"), ("ci", "Bob"), ("ann", "", False)):
            with pytest.raises(Forbidden, match="second person"):
                approve(*caller)
        if is_older_api:
            desk.say(Approval(desk.done.approval.expires, "approved", "bob", case.now // 10**6))
        else:
            approve("ann")
            assert [row.summary for row in noted_changes(notes, case.now)] == [f"ann created approval {JOB}"]
        case.run(desk.executor, 1)
        assert len(target.seen) == (not is_older_api)
