"""A tenant's limit on open jobs turns new jobs into dead letters and affects nothing else."""

from __future__ import annotations

from hashlib import sha256

import msgspec
import pytest

from finality.core.event import Event, encode_event
from finality.core.jobs.ageing.tenant_limits import TenantLimits
from finality.core.log.commands import CommandRecord
from finality.core.log.reissued_commands import to_give_again
from finality.core.metrics import METRIC_DEFINITIONS
from finality.core.records import EVENT
from finality.core.results.dead_letter import Letter, limited_events, remedy, ways_out
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from support.histories.long_partition import HOUR, START, LongPartition, key


def full() -> LongPartition:
    """The tenant `default` has two open jobs, one of them from before its limit of two."""
    part = LongPartition({"deadline": "1h", "settle": "none"})
    part.event("RUNNING", key(1), at=START)
    assert part.command(op="limit", tenant="default", upto=2)[0]["upto"] == 2
    assert part.result("RUNNING", key(2), at=START) == "delta"
    return part


def test_a_job_beyond_the_limit_is_rejected_with_its_bytes_and_can_be_replayed() -> None:
    part = full()
    value = encode_event(Event(job=key(3), at=str(START), phase="RUNNING"))
    [entry] = part.record(EVENT, value)
    assert (entry["code"], entry["job"], entry["sha256"]) == ("TENANT_LIMIT", key(3), sha256(value).hexdigest())
    assert part.result("SUCCEEDED", key(1), at=START + 1) == "SATISFIED"
    assert part.record(EVENT, value)[0]["kind"] == "delta"
    assert part.result("RUNNING", key(4)) == "TENANT_LIMIT"


def test_other_tenants_late_events_and_deadlines_are_not_affected() -> None:
    part = full()
    assert part.result("RUNNING", key(3)) == "TENANT_LIMIT"
    assert {part.result("RUNNING", key(number, tenant="default2")) for number in range(3)} == {"delta"}
    part.wait(1)
    part.wait(HOUR)
    assert part.outcomes(key(1)) == ["outcome EXPIRED"]
    assert [part.result("RUNNING", key(number)) for number in (3, 4, 5)] == ["delta", "delta", "TENANT_LIMIT"]
    assert part.result("SUCCEEDED", key(1), at=START + 1) == "SATISFIED"


def test_the_limit_survives_a_restart_and_can_be_removed() -> None:
    part = full()
    part.restart()
    assert part.result("RUNNING", key(3)) == "TENANT_LIMIT"
    samples = part.state.tenants.metrics(7)
    assert {(row.name, row.value, row.labels) for row in samples} == {
        ("finality_tenant_jobs_open", 2, ("7", "default")),
        ("finality_tenant_jobs_allowed", 2, ("7", "default")),
        ("finality_tenant_jobs_rejected_total", 1, ("7", "default")),
    }
    assert {row.name for row in samples} <= set(METRIC_DEFINITIONS)
    part.command(op="limit", tenant="default", upto=0)
    assert part.result("RUNNING", key(3)) == "delta"
    assert part.state.tenants.metrics(7) == []


def test_each_partition_takes_its_share_rounded_up() -> None:
    limits = TenantLimits(8)
    limits.set("t", 9, ["t/s/i/k/1"])
    assert not limits.is_full("t/s/i/k/2")
    limits.count("t/s/i/k/2", 1)
    assert limits.is_full("t/s/i/k/3")


@pytest.mark.parametrize(("tenant", "upto"), [("", 1), ("a/b", 1), ("é", 1), ("t" * 505, 1), ("t", -1), ("t", 2**53)])
def test_an_invalid_limit_changes_nothing(tenant: str, upto: int) -> None:
    part = LongPartition()
    assert part.command(op="limit", tenant=tenant, upto=upto)[0]["error"] == "BAD_LIMIT"
    assert part.state.tenants.limits == {}


def test_a_rejected_event_can_be_replayed_after_its_source_record_has_expired() -> None:
    event = Event(job=key(3), at="1500000000", phase="RUNNING", precision="s")
    letter = Letter(0, 5, "TENANT_LIMIT", event.job, None, 0, {}, encode_event(event), ())
    [value] = limited_events([letter, letter._replace(code="NO_LEASE")])
    assert Canonical(SourceSettings()).map(value, ()).events == (msgspec.structs.replace(event, precision="ns"),)
    assert "finality jobs limit" in remedy(letter)
    assert "limit on open jobs" in letter.fault["detail"]
    assert ways_out(letter)[0].endswith("finality dead-letters replay 0:5")


def test_a_forced_failover_keeps_the_last_limit_of_each_tenant_and_repeats_unfinished_commands() -> None:
    commands = [CommandRecord(0, 0, "limit", tenant=name, upto=most) for name, most in (("a", 1), ("b", 2), ("a", 3))]
    commands += [CommandRecord(0, 0, "close", job=key(number)) for number in (1, 2)]
    commands.append(CommandRecord(0, 0, "gap", topic="t", upto=1))
    values = [msgspec.json.encode(command) for command in commands]
    folded = [{(1, number): value for number, value in enumerate(values[:count], 1)} for count in (6, 3)]
    assert to_give_again([], folded) == commands[1:]
