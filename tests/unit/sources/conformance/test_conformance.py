"""Every source and preset follows its system through repeated runs, failures, retries and recoveries."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import cache

import pytest

from finality.core.event import Event, check_event
from finality.features.collectors.worker import system_of
from finality.features.contracts.dry_run import Rehearsal
from finality.options import CollectorOptions
from finality.sources.base import Reading, Source
from finality.sources.declared.presets import preset_names, preset_text
from finality.sources.registry import SOURCES, source_by_name
from support.conformance.causes import CAUSES, WITHOUT_CAUSES
from support.conformance.ci_models import GITHUB, GITLAB, JENKINS, show_github, show_gitlab, show_jenkins
from support.conformance.idle_runs import IDLE_RUNS, WITHOUT_IDLE_RUNS
from support.conformance.lifecycle import JOBS, Model, RunSnapshot, runs_of
from support.conformance.preset_models import PRESET_MODELS
from support.conformance.source_models import SLURM, SOURCE_MODELS, slurm_message
from support.conformance.workflow_models import WORKFLOW_MODELS
from support.contract_documents import contract
from support.records.declared_sources import source_in
from support.records.folded import folded
from support.systems.ci_stand_ins import GitHubApi, GitLabApi, JenkinsApi
from support.systems.polling import Polling
from support.web.raw_servers import RawServer

MODELS = (GITHUB, GITLAB, JENKINS, *SOURCE_MODELS, *WORKFLOW_MODELS, *PRESET_MODELS)
each_model = pytest.mark.parametrize("model", MODELS, ids=lambda model: f"{model.source}-{model.kind}")


@cache
def source_of(name: str) -> Source:
    preset = name.removeprefix("preset:")
    return source_by_name(name) if preset == name else source_in(preset_text(preset))


def events_of(model: Model, now: RunSnapshot) -> list[Event]:
    record = model.record(now)
    reading = record if isinstance(record, Reading) else Reading(json.dumps(record).encode())
    mapped = source_of(model.source).map(reading.value, reading.headers)
    assert mapped.unknown == (), now
    for event in mapped.events:
        check_event(event)
    return [event for event in mapped.events if not event.ends_children]


def modelled(model: Model, events: list[Event]) -> list[Event]:
    return [event for event in events if event.job.split("/")[3] == model.kind]


def test_every_source_and_preset_has_a_model() -> None:
    shipped = {kind.name for kind in SOURCES} | {f"preset:{name}" for name in preset_names()}
    assert {model.source for model in MODELS} == shipped, "add a model in tests/support/conformance"
    assert CAUSES.keys() ^ WITHOUT_CAUSES == shipped, "say in tests/support/conformance/causes.py what starts its runs"
    assert IDLE_RUNS.keys() ^ WITHOUT_IDLE_RUNS.keys() == shipped, "add it to tests/support/conformance/idle_runs.py"


@pytest.mark.parametrize(
    ("name", "record", "phase"),
    [pytest.param(name, *row, id=f"{name}-{what}") for name, rows in IDLE_RUNS.items() for what, *row in rows],
)
def test_a_run_that_did_no_work_is_no_success(name: str, record: object, phase: str) -> None:
    events = source_of(name).map(json.dumps(record).encode(), ()).events
    phases = [event.phase for event in events if not event.ends_children]
    assert "SUCCEEDED" not in phases
    assert phases[-1:] == ([phase] if phase else [])


def missed_slots(events: list[Event]) -> int:
    """The runs start on the hour, so the slots at half past always stay empty."""
    rehearsal = Rehearsal([contract({"selector": {"series": events[0].series}, "expect": {"cron": "0,30 * * * *"}})])
    for event in events:
        rehearsal.fold(event)
    rehearsal.finish()
    assert rehearsal.rejected == 0
    return sum(row["reason"] == "NEVER_BEGAN" for row in rehearsal.results())


@pytest.mark.parametrize(
    ("name", "cause", "trigger"), [(name, *row) for name, (_, rows) in CAUSES.items() for row in rows], ids=str
)
def test_only_a_scheduled_run_fills_a_slot_of_a_series_with_scheduled_runs(name: str, cause, trigger: str) -> None:
    record, ((schedule, _), *_) = CAUSES[name]

    def started(hour: int, why) -> Event:
        return source_of(name).map(json.dumps(record(RunSnapshot(JOBS[0], hour, ("",)), why)).encode(), ()).events[0]

    assert started(2, cause).labels["trigger"] == trigger
    assert missed_slots([started(1, schedule), started(2, cause), started(3, schedule)]) == 2 + (trigger != "scheduled")
    if trigger not in ("manual", "backfill"):
        assert missed_slots([started(hour, cause) for hour in (1, 2, 3)]) == 2


@each_model
def test_the_runs_take_every_transition_and_both_fail_and_succeed(model: Model) -> None:
    taken = {now.words[-2:] for run in runs_of(model) for now in run[1:]}
    assert taken == {(word, after) for word in model.states for after in model.after(word)}
    assert {"FAILED", "SUCCEEDED"} <= {model.phase(after) for _, after in taken}


@each_model
def test_a_job_shows_the_current_state_after_each_event_in_either_order(model: Model) -> None:
    for run in runs_of(model):
        events: list[Event] = []
        for now in run:
            events += modelled(model, events_of(model, now))
            for ordered in (events, events[::-1] + events):
                found = [(job.phase, bool(job.conflict)) for _, job in sorted(folded(ordered).items())]
                assert found == [(phase, False) for phase in model.phases(now)], now.words


@each_model
def test_each_run_is_one_job_and_each_recurring_job_is_one_series(model: Model) -> None:
    runs = list(runs_of(model))
    keys = set()
    series = {job: set() for job in JOBS}
    for run in runs:
        events = modelled(model, [event for now in run for event in events_of(model, now)])
        named = {event.series for event in events} - {""}
        assert named, run[-1].words
        keys |= {event.job for event in events}
        series[run[0].job] |= named
    assert len(keys) == sum(len(model.phases(run[-1])) for run in runs)
    assert [len(names) for names in series.values()] == [1, 1]
    assert series[JOBS[0]] != series[JOBS[1]]


@pytest.fixture
def server() -> Iterator[RawServer]:
    made = RawServer()
    yield made
    made.close()


def summary(events: list[Event]) -> dict[str, object]:
    events = [event for event in events if not event.ends_children]
    latest = {event.job: (event.series, event.labels) for event in events}
    return {key: (job.phase, job.start, job.end, *latest[key]) for key, job in folded(events).items()}


@pytest.mark.parametrize(
    ("model", "api_type", "show", "watch"),
    [
        (GITHUB, GitHubApi, show_github, ("acme/shop",)),
        (GITLAB, GitLabApi, show_gitlab, ("acme/data/etl",)),
        (JENKINS, JenkinsApi, show_jenkins, ()),
    ],
    ids=["github", "gitlab", "jenkins"],
)
def test_polls_and_webhooks_give_the_same_jobs(server, model: Model, api_type, show, watch) -> None:
    made = Polling(CollectorOptions(model.source, url=server.url, watch=watch))
    made.start(system_of("test", made.options, lambda *_: None, made.api))
    for run in runs_of(model):
        server.reply = api = api_type()
        pushed = []
        polled = []
        for now in run:
            show(api, now)
            pushed += events_of(model, now)
            records = made.poll(now.at + 1 - made.now)
            polled += [event for record in records for event in source_of(model.source).map(*record).events]
            assert summary(polled) == summary(pushed) == summary(pushed + polled), now.words


def test_slurms_completion_messages_and_accounting_rows_give_the_same_jobs() -> None:
    for run in runs_of(SLURM):
        pushed = []
        polled = []
        for now in run:
            polled += events_of(SLURM, now)
            if message := slurm_message(now):
                pushed += source_of("slurm").map(json.dumps(message).encode(), ()).events
                assert summary(polled) == summary(pushed), now.words
            assert summary(polled) == summary(polled + pushed), now.words
