"""Every order of moves in small models: the rules hold, and each rule that is forgotten is missed.

Acceptance decides alike in the models and in the product: all records and tips that the models meet are put to both.
"""

from __future__ import annotations

from functools import cache
from hashlib import sha256

import msgspec
import pytest

from finality.core.hashing import chain_next, chain_zero, encode
from finality.core.log.accept_blocks import (
    Block,
    BlockRow,
    EpochProof,
    Leader,
    LogTip,
    VoterRow,
    accept_log,
    encode_log_record,
)
from finality.core.log.accept_input import Home
from finality.core.log.genesis import Voters
from simulation import model_accept as small
from simulation.explore import explore
from simulation.model_log import Site, World
from simulation.model_sink import Sinks, Target
from simulation.model_sites import Sites, TwoSites

STREAM = bytes(32)
FOLD = 2
SITES = tuple(Voters(small.QUORUM, site, tuple(voters)) for site, voters in small.VOTERS.items())

# -- one site ---------------------------------------------------------------------------------

WILD = World(elections=2, doubts=0, repeats=0, wild=2)


@pytest.mark.parametrize(
    "world",
    [World(elections=2), World(elections=2, repeats=0, cuts=1), WILD],
    ids=["late, lost and repeated appends", "a log that loses its end", "a program that keeps no rule"],
)
def test_publication_and_leader_change_are_safe_by_acceptance_alone(world: World) -> None:
    found = explore(world, Site().moves)
    assert found.violation == "", "\n".join(found.trace)
    assert found.states > 4_000


@pytest.mark.release
@pytest.mark.parametrize(
    "world",
    [
        World(elections=3),
        World(elections=2, wild=1),
        World(elections=3, repeats=0, cuts=1),
    ],
    ids=["three terms", "wild", "cut"],
)
def test_publication_and_leader_change_are_safe_in_larger_models(world: World) -> None:
    found = explore(world, Site().moves)
    assert found.violation == "", "\n".join(found.trace)


@pytest.mark.parametrize(
    ("rule", "says"), [("L1", "L1"), ("L2", "I6"), ("L3", "L3"), ("L4", "L4"), ("L5", "L5"), ("L6", "I6"), ("L7", "")]
)
def test_removing_a_log_rule_causes_a_violation(rule: str, says: str) -> None:
    found = explore(World(elections=2, repeats=0, cuts=int(rule == "L7")), Site(rule).moves)
    assert says in found.violation
    assert found.violation


@pytest.mark.parametrize(
    "clauses", ["TERM", "NOT_A_VOTER", "BLOCK_TERM", "QUORUM", "PREVIOUS CHAIN", "FIRST PREVIOUS CHAIN"]
)
def test_removing_an_acceptance_clause_causes_a_violation(clauses: str) -> None:
    assert explore(WILD, Site(off=frozenset(clauses.split())).moves).violation


@pytest.mark.parametrize("clauses", ["FIRST PREVIOUS", "FIRST CHAIN"])
def test_index_and_predecessor_are_checked_redundantly(clauses: str) -> None:
    """It holds index and predecessor, so either check alone would do; each gives a reason of its own."""
    assert not explore(WILD, Site(off=frozenset(clauses.split())).moves).violation


# -- two sites --------------------------------------------------------------------------------


@pytest.mark.parametrize("planned", [False, True], ids=["forced", "planned"])
def test_a_takeover_at_any_moment_leaves_one_history_up_to_the_fork(planned: bool) -> None:
    found = explore(Sites(), TwoSites(planned).moves)
    assert found.violation == "", "\n".join(found.trace)
    assert found.states > 40_000


@pytest.mark.release
def test_failover_is_safe_with_competing_leaders_at_the_second_site() -> None:
    found = explore(Sites(elections=2), TwoSites().moves)
    assert found.violation == "", "\n".join(found.trace)


@pytest.mark.parametrize("clause", ["NOT_ACTIVE", "EPOCH", "BLOCK_EPOCH", "NO_PROOF", "NOT_ORDERED", "TERM"])
def test_removing_a_site_isolation_clause_causes_a_violation(clause: str) -> None:
    assert explore(Sites(), TwoSites(off=frozenset([clause])).moves).violation


def test_removing_the_no_append_after_handover_rule_causes_a_violation() -> None:
    """Else it could never follow in its own topics, after a switch that lost nothing."""
    assert "never follow" in explore(Sites(), TwoSites(planned=True, off=frozenset([small.PASSES_ON])).moves).violation


def test_no_epoch_starts_while_the_copied_log_is_ahead_of_the_input() -> None:
    """The copier's order prevents it; should a copier not keep it, the clause does."""
    assert not explore(Sites(), TwoSites(ahead=True).moves).violation
    assert explore(Sites(), TwoSites(ahead=True, off=frozenset(["BEFORE_COMMAND"])).moves).violation


# -- the transaction sink ---------------------------------------------------------------------


def test_output_topic_readers_see_each_record_once_in_order() -> None:
    found = explore(Target(), Sinks().moves)
    assert found.violation == "", "\n".join(found.trace)
    assert found.states > 5_000


@pytest.mark.release
def test_output_topic_readers_see_each_record_once_in_a_larger_model() -> None:
    assert not explore(Target(begins=5, repeats=2), Sinks().moves).violation


@pytest.mark.parametrize("rule", ["T1", "T2", "T3", "T4", "T6"])
def test_removing_a_sink_rule_causes_a_violation(rule: str) -> None:
    assert "a plain reader sees" in explore(Target(), Sinks(rule).moves).violation


# -- the models and the product ---------------------------------------------------------------


def entry_of(letter: str) -> bytes:
    """Any entry; E is the one of an epoch command."""
    if letter == "E":
        return encode({"epoch": 2, "generation": 1, "kind": "control", "number": 0, "op": "epoch", "site": "D"})
    return encode({"kind": "outcome", "says": letter})


@cache
def chain_of(history: str) -> bytes:
    """The real chain value of a history."""
    if not history:
        return chain_zero(STREAM)
    index = len(history)
    return chain_next(STREAM, index, chain_of(history[:-1]), index + 1, 0, FOLD, entry_of(history[-1]))


def input_chain_of(history: str) -> bytes:
    """Some value that is equal for equal inputs."""
    return sha256(history.encode()).digest()


def tip_of(tip: small.Tip) -> LogTip:
    """The real tip of a small one."""
    index = len(tip.history)
    return LogTip(
        stream=STREAM,
        sites=SITES,
        active=Home(tip.site, 1),
        term=tip.term,
        epoch=tip.epoch,
        index=index,
        chain=chain_of(tip.history),
        fold=FOLD,
        position=index + 1,
        ordinal=0 if index else -1,
        input_chain=input_chain_of(tip.history),
        leader=tip.author,
    )


def rows_of(voters: str) -> list[VoterRow]:
    return [VoterRow(voter, "boot") for voter in voters]


def proof_of(position: int, voters: str, history: str) -> EpochProof:
    """The real proof of a small one."""
    return EpochProof(
        chain=chain_of(history).hex(),
        entry=entry_of(history[-1]).decode() if history else "",
        fold=FOLD,
        index=len(history),
        input_chain=input_chain_of(history).hex(),
        position=position,
        previous=chain_of(history[:-1]).hex(),
        voters=rows_of(voters),
    )


def record_of(record: small.Record) -> bytes:
    """The real record of a small one."""
    if isinstance(record, small.Leader):
        proof = record.proof and proof_of(*record.proof)
        names = {"boot": "boot", "build": "", "settings": "", "generation": 1, "site": record.site}
        return encode_log_record(
            Leader(**names, epoch=record.epoch, proof=proof or None, replica=record.author, term=record.term)  # type: ignore[arg-type]
        )
    last = record.first + len(record.entries) - 1
    rows = [
        BlockRow(record.first + place + 1, 0, msgspec.Raw(entry_of(letter)))
        for place, letter in enumerate(record.entries)
    ]
    return encode_log_record(
        Block(
            chain=chain_of(record.chain).hex(),
            entries=rows,
            epoch=record.epoch,
            first=record.first,
            fold=FOLD,
            input_chain=input_chain_of(record.chain).hex(),
            last=last,
            position=last + 1,
            previous=chain_of(record.previous).hex(),
            term=record.term,
            voters=rows_of(record.voters),
        )
    )


def check(record: small.Record, tip: small.Tip, home: str, copied: bool, wanted: small.Tip) -> None:
    """The product's acceptance says what the small one says."""
    answer = accept_log(record_of(record), tip_of(tip), Home(home, 1), copied)
    if isinstance(answer, str):
        assert wanted == tip, f"{record} on {tip}: {answer}"
        return
    assert (answer.term, answer.epoch, answer.active.site, answer.index, answer.chain, answer.leader) == (
        *(wanted.term, wanted.epoch, wanted.site, len(wanted.history)),
        *(chain_of(wanted.history), wanted.author),
    ), f"{record} on {tip}"


def test_product_acceptance_matches_the_models() -> None:
    site = Site()
    for world in (WILD, World(elections=2)):
        explore(world, site.moves)
    for (record, tip), wanted in site.met.items():
        check(record, tip, "P", False, wanted)
    pairs = len(site.met)
    for planned, ahead in ((False, False), (True, False), (False, True)):
        sites = TwoSites(planned, ahead)
        explore(Sites(), sites.moves)
        for (record, tip, home, copied), wanted in sites.met.items():
            check(record, tip, home, copied, wanted)
        pairs += len(sites.met)
    assert pairs > 1_000
