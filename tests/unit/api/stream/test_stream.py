"""The gRPC stream as a client in any language uses it: by `schemas/validator.proto`, over a real connection."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from finality.api.caller_identity import Principal
from finality.api.stream.outcome_bloom_filter import Layer, OutcomeFilter
from finality.api.stream.server import SERVICE, Streamed, StreamServer, message
from finality.core.errors import UsageError
from finality.core.job_key import parse_job_key
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import ApiCase, model_events
from support.compiled_proto import compile_descriptors
from support.tree import PACKAGE
from unit.api.stream.test_outcome_filter import by_the_description

SECONDS = 60


class Case:
    """A server on an index in this process, and a channel to it."""

    def __init__(self, folder: Path) -> None:
        self.api = ApiCase(folder, model_events(), 1)
        self.api.principals = {
            "all": Principal("all", "reader", None),
            "u": Principal("u", "reader", frozenset({"umbra"})),
        }
        self.outcomes = OutcomeFilter()
        self.server = StreamServer(
            Streamed(self.api.jobs, self.api.changes, self.outcomes), self.api, Address("127.0.0.1", 0)
        )
        self.channel = grpc.insecure_channel(str(self.server.address))

    def read(self, upto: int | None = None) -> None:
        """The index follows the log; as the service does it, the filter knows first."""
        self.api.records, whole = self.api.records[:upto], self.api.records
        for entry in self.api.entries():
            document: Any = entry.decoded()
            if document.get("outcome"):
                self.outcomes.add(parse_job_key(document["job"]).tenant, document["job"])
        self.api.records = whole
        self.api.read(upto)

    def watch(self, who: str = "all", **words: Any) -> Any:
        """A stream of updates."""
        ask = self.channel.unary_stream(
            f"/{SERVICE}/Watch", message("WatchRequest").SerializeToString, message("Update").FromString
        )
        return ask(message("WatchRequest")(**words), metadata=(("x-who", who),), timeout=SECONDS)

    def job(self, key: str, who: str = "all") -> Any:
        """The last word on a job."""
        ask = self.channel.unary_unary(
            f"/{SERVICE}/GetJob", message("JobRequest").SerializeToString, message("Job").FromString
        )
        return ask(message("JobRequest")(key=key), metadata=(("x-who", who),), timeout=SECONDS)

    def close(self) -> None:
        self.channel.close()
        self.server.close()
        self.api.close()


@pytest.fixture
def case(tmp_path: Path) -> Iterator[Case]:
    made = Case(tmp_path)
    yield made
    made.close()


def last_words(case: Case) -> dict[str, tuple[int, str]]:
    """Index and outcome of the latest word on each job."""
    found = {}
    for entry in case.api.entries():
        document: Any = entry.decoded()
        if document["kind"] in ("delta", "outcome", "amendment"):
            found[document["job"]] = (entry.number, document.get("outcome", ""))
    return found


def test_initial_filter_and_later_updates_cover_every_outcome(case: Case) -> None:
    case.read(len(case.api.records) // 2)
    updates = case.watch(outcomes=True)
    layers: dict[int, Layer] = {}
    ended: set[str] = set()
    truth = last_words(case)
    newest = max(number for number, _ in truth.values())
    place = ""
    seen = 0
    for update in updates:
        for part in update.filter:
            layer = layers.setdefault(part.layer, Layer(part.size // 16))
            layer.content[part.offset : part.offset + len(part.content)] = part.content
        if not place and layers:
            case.read()  # the rest of the log comes while the client listens
        place = update.resume or place
        ended |= {job.key for job in update.jobs if job.outcome}
        seen = max([seen, *(job.index for job in update.jobs)])
        if seen == newest:
            break
    for key, (_, outcome) in truth.items():
        assert not outcome or key in ended or by_the_description(key, list(layers.values())), f"{key} was left out"
    again = case.watch(resume=place.rpartition(":")[0] + f":{newest - 1}")
    first = next(iter(again))
    assert [(job.key, job.index) for job in first.jobs] == [
        (key, number) for key, (number, _) in truth.items() if number == newest
    ]


def test_other_tenants_see_neither_jobs_nor_their_filter(case: Case) -> None:
    case.read()
    key, (number, outcome) = next(iter(last_words(case).items()))
    found = case.job(key)
    assert found.key == key
    assert found.index == number
    assert found.outcome == outcome
    for who, name, code in (
        ("u", key, grpc.StatusCode.NOT_FOUND),
        ("all", "acme/none", grpc.StatusCode.NOT_FOUND),
        ("stranger", key, grpc.StatusCode.UNAUTHENTICATED),
    ):
        with pytest.raises(grpc.RpcError) as refused:
            case.job(name, who)
        assert refused.value.code() == code
    updates = iter(case.watch("u", outcomes=True))
    assert next(updates).resume
    case.server.close()
    with pytest.raises((StopIteration, grpc.RpcError)):
        pytest.fail(f"it was sent {next(updates)}")


def test_an_address_in_use_is_refused(case: Case) -> None:
    with pytest.raises(UsageError, match=f"--listen {case.server.address}"):
        StreamServer(Streamed(case.api.jobs, case.api.changes, case.outcomes), case.api, case.server.address)


def test_the_packages_messages_are_those_of_the_schema() -> None:
    assert (PACKAGE / "data" / "validator.binpb").read_bytes() == compile_descriptors("validator.proto")
