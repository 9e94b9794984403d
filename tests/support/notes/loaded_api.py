"""The API's whole path to the notes, from the gate to a topic in memory, with any number of stored notes."""

from __future__ import annotations

from finality.api.access.authenticator import Gate
from finality.api.access.token_refresher import TokenRefresher
from finality.api.access.tokens import SESSIONS, TOKENS, Session, Token, make
from finality.core.interfaces import Delivery
from finality.core.names import Names
from finality.core.notes import Notes
from finality.core.results.agent_reports import INTERVENTIONS, Interventions
from finality.core.results.node_reports import NODES, NodeReport
from finality.features.actions.request_history import ORDERS, Done
from finality.features.alerts.alert_state import ALERTS, StoredAlert
from finality.features.alerts.silences import SILENCES, Silence
from finality.host.shared_notes_consumer import NotesHub
from finality.kafka.notes_topic import FollowedNotes


class MemoryLink:
    """A `NotesLink` to one topic. While `error` is set, the topic rejects every record."""

    def __init__(self):
        self.appender = _Appender(self)
        self.unread = []
        self.stored = {}
        self.error = ""

    def poll(self):
        records, self.unread = self.unread, []
        return [("home", key, value) for key, value in records]

    def close(self):
        """There is no connection."""


class _Appender:
    def __init__(self, link):
        self._link = link
        self._reports = []
        self._ticket = 0

    def append(self, partition, key, value, headers):
        self._ticket += 1
        self._reports.append(Delivery(self._ticket, 0, 0, self._link.error))
        if not self._link.error:
            self._link.unread.append((key, value))
            self._link.stored[key] = value
        return self._ticket

    def poll(self):
        reports, self._reports = self._reports, []
        return reports

    def flush(self, timeout_s):
        return 0

    def reset(self):
        self._reports = []


class LoadedApi:
    """`other` is the view of a second component in the same process. The stored notes are of the kinds in use."""

    def __init__(self, count):
        self.now = 1_800_000_000 * 10**9
        self.link = MemoryLink()
        self.token = make()
        notes = Notes()
        TOKENS.put(notes, self.token.id, Token(self.token.hash, "ann", "admin", None, "0"), self.now)
        for ident in map(str, range(count // 5)):
            INTERVENTIONS.put(notes, ident, Interventions(ident, "n", ()), self.now)
            ORDERS.put(notes, ident, Done(ident, "rerun", 1, "done", 1), self.now)
            SESSIONS.put(notes, ident, Session("", "", str(2 * self.now)), self.now)
            ALERTS.put(notes, ident, StoredAlert("acme", ident, "FAILED", turn=1), self.now)
            if int(ident) % 2:  # Each silence also has an audit entry.
                SILENCES.put(notes, ident, Silence(ident, "*", "disks", "ann", 1), self.now, by="ann")
        self.link.unread = list(notes.lacking("home", self.now).items())
        hub = NotesHub(lambda shared: FollowedNotes({}, Names.of("test"), "home", shared, clock=self, link=self.link))
        self.keeper = TokenRefresher(hub.view(), self)
        self.other = hub.view()
        self.gate = Gate(self.keeper, None, self)
        self.keeper.step()

    def wall_ns(self):
        return self.now

    monotonic_ns = wall_ns

    def principal(self):
        return self.gate.principal({"authorization": f"Bearer {self.token.text}"}, {})

    def serve(self):
        """Write and read once as each of an agent, an operator, the executor and the validator."""
        self.now += 10**9
        gate = self.gate
        notes = self.gate.notes.records
        ident = str(self.now)
        now = self.now
        NODES.put(notes, "n", NodeReport(node="n", at=now // 10**6), now, via=gate.put_note)
        INTERVENTIONS.put(notes, ident, Interventions(ident, "n", ()), now, via=gate.put_note)
        SILENCES.put(
            notes, ident, Silence("acme", "*", "disks", "ann", 1, now // 10**6 + 1), now, by="ann", via=gate.put_note
        )
        gate.sign_out(gate.sign_in(self.token.text).text)
        ORDERS.put(self.other.notes, ident, Done(ident, "rerun", 1, "done", 1), now)
        ALERTS.put(self.other.notes, ident, StoredAlert("acme", ident, "FAILED", turn=1), now)
        self.other.settle(1)
        self.keeper.step()
        assert self.principal().name == "ann"
        assert len(gate.notes.orders(ident)) == 1
        assert gate.notes.listing.probe("acme", ident) == ""
        assert INTERVENTIONS.get(self.other.notes, ident, now)
        assert self.link.stored[f"order/{ident}".encode()]
