"""The rules of renewals, suspensions and lag, and the settings of the automatic failover."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from finality.core import backing
from finality.core.backing import WITNESS, Applicant, Grant, Position, Sight
from finality.core.errors import UsageError
from finality.core.interfaces import ActiveSite
from finality.core.log.genesis import Voters
from finality.core.records import COPY, CopyMark, Record, encode_copy
from finality.features.failover import keeper
from finality.features.failover.obstacles import excess_lag, lag_s
from finality.host.active_site import Epoch
from finality.settings import load_context
from finality.site.parties import suspension

HELD = Grant("t0", "primary", is_renewed=True, epoch=1, position=Position(5))
SITES = "".join(
    f'[sites.{name}]\nkafka = {{"bootstrap.servers" = "{name}:9092"}}\nredis = {{url = "redis://{name}:6379/0"}}\n'
    for name in ("primary", "dr")
)
ON = '[failover]\nwitness = {url = "redis://third:6379/0"}\n'


def settings(folder, text):
    (folder / "finality.toml").write_text(text)
    return load_context(str(folder / "finality.toml"))


def ask(grant, voter):
    return backing.renewal(Sight(grant, 0, 1), (), Applicant("primary", 1, voter, 2), Position(9), "t1")


def test_a_renewal_needs_a_quorum_of_different_voters():
    once = ask(HELD, "r1")
    assert ask(once, "r1").token == "t0"
    renewed = ask(once, "r2")
    assert renewed == Grant("t1", "primary", is_renewed=True, epoch=1, position=Position(9))


def test_an_orderly_stop_suspends_failover_until_a_quorum_renews_or_the_time_is_over():
    stopped = backing.orderly_stop(ask(HELD, "r1"), "primary", "r1", 300_000)
    assert suspension([stopped], 0) == "a voter of the active site was stopped, for another 5 min"
    assert backing.orderly_stop(stopped, "primary", "r2", 900_000).stopped_until_ms == 300_000
    assert suspension([stopped], 300_000) == ""
    assert suspension([ask(stopped, "r2")], 0), "the stopped voter's request must not count"
    assert suspension([ask(ask(stopped, "r2"), "r3")], 0) == ""
    assert backing.orderly_stop(HELD, "dr", "r1", 300_000) is None


def test_the_position_is_unknown_if_a_party_has_lost_it():
    older = Sight(Grant("t", "primary", epoch=1, position=Position(2)))
    assert backing.last_position([older, Sight(HELD)], 1) == Position(5)
    assert backing.last_position([older, Sight(Grant("empty"))], 1) is None
    assert backing.last_position([older, Sight(HELD)], 2) is None


def test_a_process_that_reaches_one_party_does_not_know_of_a_lapse():
    stale = Sight(HELD, since_s=0, asked_s=11)
    sights = {"primary": stale.failed(), "dr": stale, WITNESS: stale.failed()}
    assert not backing.has_lapsed(sights, "primary")
    assert backing.has_lapsed(sights | {WITNESS: stale}, "primary")


def copied(offset, at_ms):
    return Record(0, 0, None, b"", ((COPY, encode_copy(CopyMark(1, offset))),), at_ms)


@pytest.mark.parametrize(
    ("last", "ends", "expected_s"),
    [
        (copied(9, 1_000), {0: 10}, 0),  # An idle partition is complete, however old its last record is.
        (copied(8, 1_000), {0: 10}, 99),
        (copied(9, 98_000), {}, 2),
        (Record(0, 0, None, b"", (), 100_000), {0: 1}, None),  # An archive's own records are no copies.
        (None, {0: 1}, None),
    ],
)
def test_lag(last, ends, expected_s):
    assert lag_s({0: last}, Position(100_000, ends)) == expected_s
    assert bool(excess_lag(expected_s, 30)) == (expected_s in (None, 99))


def test_a_voter_stops_renewing_20_s_after_its_kafka_or_its_redis(tmp_path, monkeypatch):
    clock = SimpleNamespace(now_s=0)
    monkeypatch.setattr(
        keeper, "time", SimpleNamespace(monotonic=lambda: clock.now_s, time_ns=lambda: clock.now_s * 10**9)
    )
    voter = keeper.Keeper(settings(tmp_path, SITES + ON), "primary", "r1", lambda: False)
    epoch = Epoch(ActiveSite(1, "primary", 1), False, (), (Voters(1, "primary", ("r1",)),))
    sights = dict.fromkeys(("primary", "dr", WITNESS), Sight(HELD, 0, 1))

    def position_at(now_s, has_written, end):
        clock.now_s = now_s
        voter.observe(epoch, has_written, {0: end})
        grant = voter.write(WITNESS, sights)
        return grant and grant.position

    assert position_at(0, False, 7) is None
    assert position_at(1, True, 7) == position_at(20, False, 7) == Position(1_000, {0: 7})
    assert position_at(21, False, 7) is None
    assert position_at(22, False, 8) == Position(22_000, {0: 8})  # Only the probe's broker is lost.
    sights["primary"] = sights["primary"].failed()
    assert position_at(41, True, 9)
    assert position_at(42, True, 9) is None


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (SITES.partition("[sites.dr]")[0] + ON, "needs exactly two sites"),
        (SITES + ON.replace("third:6379/0", "user:secret@dr:6379/3"), "is the Redis of dr"),
        (SITES + 'fed_by = "mirror"\n' + ON, "a mirror feeds dr"),
        (SITES + ON + 'max_lag = "1s"\n', "failover.max_lag '1s' is out of range; use 5s to 1d"),
    ],
)
def test_settings_that_cannot_work_are_rejected(tmp_path, text, message):
    with pytest.raises(UsageError, match=message):
        settings(tmp_path, text)
