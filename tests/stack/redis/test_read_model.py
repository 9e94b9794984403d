"""The read model on real servers: true, monotone and whole, whoever writes it, late, twice, or after all was lost.

The log is a real history of the Borg sample; what the model must say is taken from the entries themselves.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing

import pytest
import redis

from finality.clock import SystemClock as Clock
from finality.core.errors import DependencyError, UsageError
from finality.core.log.read_entries import LogView
from finality.core.names import Names
from finality.core.records import Record
from finality.core.results.job_table import (
    ReadModelStart,
    decode_checkpoint,
    is_being_begun,
    latest_entry_of,
    read_row,
)
from finality.redis.acl_users import read_model_lines, redis_user
from finality.redis.read_model_store import RedisReadModel
from finality.redis.server_connection import RedisOptions
from finality.redis.vote_store import RedisVoteStore
from finality.workers.job_table_writer import ReadModelOptions, ReadModelWriter
from support.cases.workload import Workload, borg_rows
from support.histories.borg_history import HOME, encoded_event
from support.histories.log_history import MemoryLog, certified_log
from support.servers.redis_servers import RedisServer, flavours
from support.waiting import until

PATIENT = RedisOptions(timeout_s=30.0)
NAMES = Names("readmodel")
Said = tuple[int, str, str]
GENESIS, LOG = certified_log([encoded_event(event) for event in Workload(borg_rows(1_000)).events])


@pytest.fixture(scope="module", params=sorted(flavours()))
def server(request: pytest.FixtureRequest) -> Iterator[RedisServer]:
    with RedisServer(flavours()[request.param]) as running:
        yield running


@pytest.fixture
def model(server: RedisServer) -> Iterator[Callable[..., RedisReadModel]]:
    server.admin().flushall()
    opened: list[RedisReadModel] = []

    def make(**options: int) -> RedisReadModel:
        opened.append(RedisReadModel(server.url, NAMES, "primary", PATIENT, **options))
        return opened[-1]

    yield make
    for one in opened:
        one.close()


def writer(store: RedisReadModel, log: MemoryLog, build: str = "b1") -> ReadModelWriter:
    options = ReadModelOptions(rows=100, queue=2, look_s=0)
    return ReadModelWriter({0: LogView(GENESIS, 0, HOME)}, log, store, Clock(), build, options)


def catch_up(one: ReadModelWriter) -> None:
    for _ in range(10_000):
        one.step()
        if one.behind() == 0:
            return
    raise AssertionError(f"still {one.behind()} records behind")


def until_whole(one: ReadModelWriter, store: RedisReadModel) -> None:
    """Let it go on until the store itself says that it covers the log."""

    def is_whole() -> bool:
        one.step()
        try:
            return place(store)[1] == len(LOG)
        except DependencyError:
            return False  # a server that was away is left alone for a while

    until(is_whole, "the model is whole")


def wanted(records: Sequence[Record]) -> dict[str, tuple[Said, list[int]]]:
    """(index, phase, outcome) of the latest word on each job, and the blocks that name it, from the entries alone."""
    view = LogView(GENESIS, 0, HOME)
    jobs: dict[str, tuple[Said, list[int]]] = {}
    for record in records:
        for row in view.read(record):
            entry = json.loads(row.entry)
            places = jobs.get(entry["job"], ((), []))[1]
            said = (row.number, entry.get("phase", ""), entry.get("outcome", ""))
            jobs[entry["job"]] = (said, [*places, record.offset] if record.offset not in places else places)
    return jobs


def held(store: RedisReadModel) -> dict[str, tuple[Said, list[int]]]:
    jobs = {}
    for job, text in store.rows(0):
        row = read_row(text)
        assert row is not None, text
        places, word = row
        jobs[job.decode()] = ((word.index, word.phase, word.outcome), list(places or ()))
    return jobs


def place(store: RedisReadModel) -> tuple[int, int]:
    """Index and log offset of the mark."""
    mark = decode_checkpoint(store.heads((0,))[0].mark, LogView(GENESIS, 0, HOME).tip.stream)
    return (0, 0) if mark is None else (mark.tip.index, mark.offset)


def test_table_holds_the_latest_entry_of_every_job(model: Callable[..., RedisReadModel]) -> None:
    one = writer(model(), MemoryLog(LOG))
    catch_up(one)
    assert held(model()) == wanted(LOG)
    assert place(model())[1] == len(LOG)


def test_table_always_matches_the_log_up_to_its_checkpoint(model: Callable[..., RedisReadModel]) -> None:
    one = writer(model(), MemoryLog(LOG))
    seen = set()
    while one.behind():
        one.step()
        if place(model()) not in seen:
            seen.add(place(model()))
            assert held(model()) == wanted(LOG[: place(model())[1]])
    assert len(seen) > 10


def test_alternating_and_stale_writers_keep_the_table_correct(
    model: Callable[..., RedisReadModel],
) -> None:
    late = writer(model(), MemoryLog(LOG[:60]), "late")
    for _ in range(4):
        late.step()  # it has read, and offered a part
    one = writer(model(), MemoryLog(LOG), "one")
    two = writer(model(), MemoryLog(LOG), "two")
    reached = place(model())
    while one.behind() or two.behind():
        one.step()
        two.step()
        assert place(model()) >= reached, "it went back"
        reached = place(model())
    for _ in range(20):
        late.step()
    assert late.counts["moved"] > 0
    assert held(model()) == wanted(LOG)


def test_flushed_store_is_refilled_automatically(server: RedisServer, model: Callable[..., RedisReadModel]) -> None:
    one = writer(model(), MemoryLog(LOG))
    catch_up(one)
    server.admin().flushall()
    until_whole(one, model())
    assert held(model()) == wanted(LOG)


def test_rewound_store_resumes_from_its_checkpoint(server: RedisServer, model: Callable[..., RedisReadModel]) -> None:
    key = NAMES.redis("primary", 0, "jobs")
    half = writer(model(), MemoryLog(LOG[: len(LOG) // 2]))
    catch_up(half)
    backup = server.admin().dump(key)
    log = MemoryLog(LOG)
    one = writer(model(), log)
    catch_up(one)
    server.admin().restore(key, 0, backup, replace=True)
    log.polled = 0
    until_whole(one, model())
    assert held(model()) == wanted(LOG)
    assert log.polled <= len(LOG) - len(LOG) // 2, "it was read from the beginning"


def test_writer_survives_a_server_outage_and_catches_up(server: RedisServer) -> None:
    with RedisServer(server.program) as own:
        store = RedisReadModel(own.url, NAMES, "primary", PATIENT)
        log = MemoryLog(LOG)
        one = writer(store, log)
        one.step()
        own.kill()
        for _ in range(50):
            one.step()
        assert log.polled <= 300, "it reads on though nothing can be written"
        own.start()
        until_whole(one, store)
        assert held(store) == wanted(LOG)
        store.close()


class Remembering:
    """Where a model begins when the log lost its first half: there, with what was said before. asked: how often."""

    def __init__(self) -> None:
        self.offset = len(LOG) // 2
        self.asked = 0
        view = LogView(GENESIS, 0, HOME)
        said = [latest_entry_of(row) for record in LOG[: self.offset] for row in view.read(record)]
        self.words = {job: word for job, word in said if word is not None}
        self.tip = view.tip

    def origin(self, partition: int, offset: int) -> ReadModelStart | None:
        """The place, for who needs a record before it."""
        self.asked += 1
        return ReadModelStart(self.tip, self.offset, self.words.items()) if offset < self.offset else None

    def writer(self, store: RedisReadModel, build: str, still_s: float = 5.0) -> ReadModelWriter:
        """A writer that begins there."""
        options = ReadModelOptions(rows=100, queue=2, look_s=0, still_s=still_s)
        return ReadModelWriter(
            {0: LogView(GENESIS, 0, HOME)}, MemoryLog(LOG), store, Clock(), build, options, self.origin
        )


def said(store: RedisReadModel) -> dict[str, Said]:
    return {job: row[0] for job, row in held(store).items()}


def test_table_is_seeded_from_the_state_when_the_log_head_has_expired(
    model: Callable[..., RedisReadModel],
) -> None:
    known = Remembering()
    half = writer(model(), MemoryLog(LOG[:10]), "old")
    catch_up(half)  # its mark stands where the log is gone by now
    stale = place(model())
    one = known.writer(model(), "one")
    marks = set()
    while one.behind():
        one.step()
        marks.add(place(model()))
    assert min(marks - {(0, 0), stale}) >= (known.tip.index, known.offset), "half a beginning was believed"
    assert said(model()) == {job: row[0] for job, row in wanted(LOG).items()}
    text = model().heads((0,))[0].mark
    mark = decode_checkpoint(text, known.tip.stream)
    assert mark is not None
    assert mark.since == known.tip.index + 1
    again = known.writer(model(), "two")
    catch_up(again)
    assert again.counts["begun"] == 0
    assert known.asked == 2


def test_seeding_is_taken_over_only_after_its_writer_stalls(model: Callable[..., RedisReadModel]) -> None:
    known = Remembering()
    first = known.writer(model(), "first")
    while not is_being_begun(model().heads((0,))[0].mark, ""):
        first.step()
    second = known.writer(model(), "second", still_s=1000)
    for _ in range(20):
        second.step()
    assert second.counts["begun"] == 0
    third = known.writer(model(), "third", still_s=0)
    catch_up(third)
    catch_up(second)
    catch_up(first)
    assert third.counts["begun"] == 1
    assert second.counts["begun"] == 0
    assert said(model()) == {job: row[0] for job, row in wanted(LOG).items()}


@pytest.mark.parametrize("rubbish", [b"", b"x", b"{}", b'{"build":"b","offset":1,"tip":{}}'])
def test_invalid_checkpoint_rebuilds_the_table(
    server: RedisServer, model: Callable[..., RedisReadModel], rubbish: bytes
) -> None:
    key = NAMES.redis("primary", 0, "jobs")
    server.admin().hset(key, mapping={"mark": rubbish, "default/a/b/c/ghost": '1[9,"","","",{}]'})
    catch_up(writer(model(), MemoryLog(LOG)))
    assert held(model()) == wanted(LOG)


def test_beyond_its_bound_the_oldest_finished_jobs_leave_and_open_ones_stay(
    model: Callable[..., RedisReadModel],
) -> None:
    small = model(jobs=300)
    catch_up(writer(small, MemoryLog(LOG)))
    there = held(small)
    all_of_them = wanted(LOG)
    opened = {job for job, (said, _) in all_of_them.items() if not said[2]}
    assert 0 < len(opened) < 300 < len(all_of_them)
    assert len(there) == 300
    assert opened <= set(there)
    assert small.heads((0,))[0].dropped == len(all_of_them) - 300
    assert {job: all_of_them[job] for job in there} == there
    ages = sorted(said[0] for said, _ in all_of_them.values())
    mean = sum(said[0] for said, _ in there.values()) / len(there)
    assert mean > ages[len(ages) // 2], "the newest ones left"


def test_a_row_takes_less_than_three_hundred_bytes(server: RedisServer, model: Callable[..., RedisReadModel]) -> None:
    catch_up(writer(model(), MemoryLog(LOG)))
    bytes_each = server.admin().memory_usage(NAMES.redis("primary", 0, "jobs"), samples=0) / len(wanted(LOG))
    assert 100 < bytes_each < 300


# who may do what


@pytest.mark.parametrize("reads_votes", [False, True], ids=["released", "current"])
def test_writer_and_reader_acls_grant_only_the_needed_permissions(server: RedisServer, reads_votes: bool) -> None:
    lines = ["user default reset off", *read_model_lines(NAMES, "primary", "one", "two", reads_votes)]
    secrets = {"projector": "one", "reader": "two"}
    with RedisServer(server.program, acl=lines) as own:
        stores = {
            user: RedisReadModel(
                own.url, NAMES, "primary", RedisOptions(30.0, redis_user(NAMES, "primary", user), secret)
            )
            for user, secret in secrets.items()
        }
        catch_up(writer(stores["projector"], MemoryLog(LOG)))
        assert held(stores["reader"]) == wanted(LOG)
        assert len(stores["reader"].find(next(iter(wanted(LOG))), (0,))) == 1
        jobs, vote = (NAMES.redis("primary", 0, what) for what in ("jobs", "vote:r1"))
        attempts: dict[str, list[tuple[object, ...]]] = {
            "projector": [("HSET", vote, "a", "b"), ("GET", vote), ("DEL", jobs), ("FLUSHALL",), ("KEYS", "*")],
            "reader": [("HSET", jobs, "a", "b"), ("UNLINK", jobs), ("EVAL", "return 1", 0)],
        }
        attempts["reader"] += [("SET", vote, "a"), ("DEL", vote), ("MGET", NAMES.redis("dr", 0, "vote:r1"))]
        attempts["reader"] += [] if reads_votes else [("HGET", vote, "a")]
        login = RedisOptions(30.0, redis_user(NAMES, "primary", "reader"), "two")
        with closing(RedisVoteStore([own.url], NAMES, "primary", "status", "status", login)) as votes:
            assert (votes.exchange((), {0: ("r1",)}) is not None) == reads_votes, votes.troubles
        for user, commands in attempts.items():
            client = own.admin(username=redis_user(NAMES, "primary", user), password=secrets[user])
            for command in commands:
                with pytest.raises(redis.exceptions.ResponseError, match=r"(?i)no permission|can't access"):
                    client.execute_command(*command)
        stores["projector"].forget((0,))
        assert held(stores["reader"]) == {}
        with pytest.raises(UsageError, match="rejected this user"):
            stores["reader"].forget((0,))
        for store in stores.values():
            store.close()
