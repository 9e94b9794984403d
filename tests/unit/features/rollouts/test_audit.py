"""The audit trail that follows from commands, and its delivery to receivers."""

from __future__ import annotations

import time
from contextlib import closing

import msgspec
import pytest

from finality.core.log.commands import CommandRecord
from finality.core.notes import Notes
from finality.features.alerts.audit_notifications import ChangeSender, news_of_change
from finality.features.alerts.rate_limited_sender import Senders
from finality.features.alerts.receivers.factory import kind_of
from finality.features.topics.source_versions import VERSIONS, Version
from finality.settings import AlertOptions, ReceiverOptions
from finality.site.audit.actor import acting_as, actor
from finality.site.audit.changes import change_of
from finality.site.audit.changes_from_commands import CommandChanges
from finality.site.audit.control_tail import GivenCommand
from finality.site.audit.stored_changes import noted_changes, record_change
from support.across_runs.dependent_runs import contract
from support.api.kept_notes import InMemoryNotes
from support.waiting import until
from support.web.alert_receivers import SECRET, Fault, Receiver


class AnyReceiver(Receiver):
    def take(self, body, headers):
        self.notifications.append(headers["webhook-id"])


class FastClock:
    """Each reading is a second later, so that pauses between retries take no time."""

    now = time.time_ns() - 10**9

    def monotonic_ns(self):
        return self.now

    def wall_ns(self):
        self.now += 10**9
        return self.now


def test_commands_become_changes_and_repeated_ones_do_not():
    def applied(op, deadline, **more):
        return CommandRecord(1, 1, op, document=msgspec.Raw(contract("load", {"deadline": deadline}).document), **more)

    given = [
        applied("contract", "1h"),
        applied("contract", "1h"),
        applied("rollout", "2h", upto=5),
        applied("rollout", "2h", upto=20),
        applied("contract", "2h", job="it passed"),
        CommandRecord(1, 1, "rollout-end", tenant="default", name="load"),
        CommandRecord(1, 1, "contract-delete", tenant="default", name="load"),
        CommandRecord(1, 1, "quarantine", job="a/b/c/d/e"),
    ]
    trail = CommandChanges()
    changes = [change for command in given if (change := trail.take(GivenCommand(command, 5, "ops")))]
    assert [row.summary for row in changes] == [
        "ops created contract default/load",
        "ops created rollout default/load",
        "ops changed rollout default/load",
        "ops changed contract default/load: it passed",
        "ops removed contract default/load",
    ]
    assert [row.lines for row in changes[2:4]] == [["percent: 5 -> 20"], ["spec.deadline: 1h -> 2h"]]


def test_the_actor_is_the_caller_else_the_variable_else_the_user(monkeypatch):
    monkeypatch.setenv("FINALITY_ACTOR", "ci\x1b[2J")
    with acting_as("deploy token"):
        assert actor() == "deploy token"
    assert actor() == "ci?[2J"
    monkeypatch.delenv("FINALITY_ACTOR")
    assert "@" in actor()


def test_a_large_change_is_truncated_with_a_count_of_the_rest():
    notes = Notes()
    record_change(notes, "source", "shop", None, {f"field{n}": "x" * 10_000 for n in range(80)})
    (change,) = noted_changes(notes, time.time_ns())
    assert len(change.lines) == 51
    assert change.lines[-1] == "and 30 more"
    assert len(change.differences[0].new) == 200


def test_each_change_arrives_once_through_errors_and_a_restart():
    def change(name, at, tenant="acme"):
        return change_of(None, {"a": 1}, id=name, at=at, by="ops", kind="contract", tenant=tenant, name=name)

    clock = FastClock()
    kept = InMemoryNotes()
    now = clock.now // 10**6
    trail = [change("before", now - 5), change("one", now + 9_000), change("foreign", now + 9_000, "other")]
    with closing(AnyReceiver(lambda: 0)) as hook:
        hook.faults.extend([Fault(503), Fault(429)])
        wanted = ReceiverOptions("webhook", hook.url, SECRET, tenants=("acme",), causes=("CHANGE",))
        options = AlertOptions(receivers={"audit": wanted, "alerts": ReceiverOptions("webhook", hook.url, SECRET)})
        for name, count in (("two", 2), ("from-a-slow-clock", 3)):
            trail.append(change(name, now + 20_000 - count * 1_000))
            kept = kept.read_again(clock.now)
            with closing(ChangeSender(options, kept.notes, clock, lambda: trail, Senders())) as sender:
                until(
                    lambda count=count: len(hook.notifications) == count and not sender.metrics()[0].value,
                    "the changes",
                    sender.step,
                )
        assert hook.notifications == ["change-one-1", "change-two-1", "change-from-a-slow-clock-1"]
        assert hook.bodies[0]["type"] == "finality.change"
        assert hook.bodies[0]["data"]["by"] == "ops"


@pytest.mark.parametrize("kind", ["slack", "teams", "email"])
def test_a_message_shows_the_difference_as_text(kind):
    fields = {"id": "1", "at": 0, "by": "<!channel>\nBcc: x", "kind": "silence", "tenant": "", "name": "s"}
    news = news_of_change(change_of({"reason": "old"}, {"reason": "new"}, **fields))
    options = ReceiverOptions(kind, "https://localhost/", sender="a@localhost", recipients=("b@localhost",))
    body = kind_of("r", options).post(news, 0).body.decode()
    assert "changed silence s" in body.replace("\r\n", "")
    assert "reason: old -" in body
    assert "\nBcc" not in body
    assert ("<!channel>" in body) == (kind != "slack")


def test_a_source_is_audited_against_its_previous_version_and_not_while_pending():
    notes = Notes()
    last = None
    for number, document in enumerate([{"a": 1}, {"a": 1}, {"a": 2}, None]):
        version = Version("t", "shop", number, number, 0, document)
        ident = f"t/shop/{number}"
        VERSIONS.put(notes, ident, Version("t", "shop", number, number, 0, is_pending=True), 1)
        VERSIONS.put(notes, ident, version, 1, replaces=last)
        last = version
    found = [(change.action, *change.lines) for change in noted_changes(notes, 1)]
    assert found == [("created", "a: (none) -> 1"), ("changed", "a: 1 -> 2"), ("removed", "a: 2 -> (none)")]
