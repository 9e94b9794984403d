"""The collectors of GitHub, GitLab and Jenkins against stand-ins, through the sources and the fold."""

from __future__ import annotations

from urllib.parse import quote

from finality.core.event import Event
from finality.features.collectors.systems.base import RawRecord, iso_time, json_record
from finality.features.collectors.systems.github import GitHub
from finality.features.collectors.systems.gitlab import GitLab
from finality.features.collectors.systems.jenkins import Jenkins
from finality.options import CollectorOptions
from finality.sources.registry import build
from support.records.folded import folded
from support.systems.ci_stand_ins import GitHubApi, GitLabApi, JenkinsApi
from support.systems.polling import NOW, Polling

HOUR = 3_600
DAY = 86_400


def events(kind: str, records: list[RawRecord]) -> list[Event]:
    source = build({})[kind]
    return [event for record in records for event in source.map(*record).events if not event.ends_children]


def phases(kind: str, records: list[RawRecord]) -> dict[str, str]:
    jobs = folded(events(kind, records))
    return {key.split("/", 3)[3].replace("%2F", "/"): job.phase for key, job in jobs.items()}


def run(ident: int, created: float, conclusion: str = "", updated: float = 0, attempt: int = 1) -> dict:
    times = {"created_at": iso_time(int(created)), "updated_at": iso_time(int(updated or created))}
    state = {"status": "completed" if conclusion else "in_progress", "conclusion": conclusion or None}
    return {"id": ident, "name": "ci", "run_attempt": attempt, **times, **state}


def github(server, **options) -> tuple[GitHubApi, Polling]:
    server.reply = api = GitHubApi()
    made = Polling(CollectorOptions("github", url=server.url, watch=("acme/shop",), **options))
    made.start(GitHub(made.options, made.api))
    return api, made


def test_github_ends_a_run_whose_last_webhook_was_lost_days_after_it_began(server) -> None:
    api, made = github(server)
    api.runs = {1: run(1, NOW - 60), 2: run(2, NOW - 50), 3: run(3, NOW - 2 * HOUR, "success")}
    hook = json_record({"action": "in_progress", "workflow_run": api.runs[1]})
    assert phases("github", made.poll()) == {"run/1": "RUNNING", "run/2": "RUNNING"}
    assert made.poll(60) == []
    for _ in range(3):
        made.poll(DAY)
    api.runs = {1: run(1, NOW - 60, "timed_out", made.now)}
    api.jobs = [{"id": 7, "run_id": 1, "run_attempt": 1, "status": "completed", "conclusion": "failure"}]
    made.start(GitHub(made.options, made.api))
    polled = made.poll(60)
    assert phases("github", [*polled, hook]) == {"run/1": "FAILED", "job/7": "FAILED"}
    assert {event.labels["repository"] for event in events("github", polled)} == {"acme/shop"}
    assert made.poller.position.unfinished == ()


def test_github_finds_the_rerun_of_a_run_from_before_the_window(server) -> None:
    api, made = github(server)
    made.poll()
    api.runs = {1: run(1, NOW - 5 * HOUR, "success", NOW + 30, attempt=2)}
    polled = [record for _ in range(11) for record in made.poll(60)]
    assert {(event.attempt, event.phase) for event in events("github", polled)} == {(2, "SUCCEEDED")}


def test_github_lists_more_runs_than_one_search_returns(server) -> None:
    api, made = github(server, jobs=False)
    api.runs = {number: run(number, NOW - 1100 + number, "success") for number in range(1, 1100)}
    assert len(phases("github", made.poll())) == 1099


def test_gitlab_ends_a_retried_pipeline_that_webhooks_left_running(server) -> None:
    server.reply = api = GitLabApi()
    made = Polling(CollectorOptions("gitlab", url=server.url, watch=("acme/data/etl",)))
    made.start(GitLab(made.options, made.api))

    def times(created: int, finished: int | None) -> dict:
        began = dict.fromkeys(("created_at", "started_at"), iso_time(NOW + created))
        return began | {"finished_at": finished and iso_time(NOW + finished), "ref": "main"}

    pipeline = {"id": 1, "source": "push", "updated_at": iso_time(NOW - 10)}
    retry = {"id": 201, "name": "load", "stage": "run"}
    hook = {
        "object_kind": "pipeline",
        "object_attributes": pipeline | times(-900, None) | {"status": "running"},
        "builds": [retry | times(-300, None) | {"status": "running"}],
    }
    api.pipelines[1] = pipeline | times(-900, -10) | {"status": "success"}
    api.pipelines[2] = api.pipelines[1] | {"id": 2, "source": "parent_pipeline", "status": "failed"}
    first = [
        {"id": n, "name": f"test {n}", "stage": "run", "status": "success", **times(-900, -800)} for n in range(1, 120)
    ]
    failed = retry | times(-900, -600) | {"id": 200, "status": "failed"}
    api.jobs[1] = [*first, failed, retry | times(-300, -10) | {"status": "success"}]
    polled = made.poll()
    assert phases("gitlab", [*polled, json_record(hook)]) == {
        **{f"job/{job['id']}": "SUCCEEDED" for job in first},
        **{"pipeline/1": "SUCCEEDED", "pipeline/2": "FAILED", "job/200": "FAILED", "job/201": "SUCCEEDED"},
    }
    assert {event.labels["project"] for event in events("gitlab", polled)} == {"acme/data/etl"}
    requests = len(server.received)
    assert made.poll(30) == []
    assert len(server.received) == requests + 2, "unchanged pipelines are only listed"


def built(job: str, number: int, started: float, result: str = "", took: float = 1) -> dict:
    url = "https://ci.example.com/" + "".join(f"job/{quote(part)}/" for part in job.split("/")) + f"{number}/"
    times = {"timestamp": int(started * 1000), "duration": int(took * 1000) if result else 0}
    return {"number": number, "url": url, "building": not result, "result": result or None, **times}


def test_jenkins_walks_folders_pages_builds_and_follows_a_long_one(server) -> None:
    server.reply = api = JenkinsApi()
    made = Polling(CollectorOptions("jenkins", url=server.url))
    made.start(Jenkins(made.options, made.api))
    api.builds = {
        "data/etl/night ly": [built("data/etl/night ly", 4, NOW - 5 * HOUR)],
        "busy": [built("busy", number, NOW - 200 + number, "SUCCESS") for number in range(1, 121)],
        "old": [built("old", 1, NOW - 3 * HOUR, "FAILURE")],
        "never": [],
    }
    busy = {f"build/busy/{number}": "SUCCEEDED" for number in range(1, 121)}
    assert phases("jenkins", made.poll()) == busy | {"build/data/etl/night%20ly/4": "RUNNING"}
    started = {"phase": "STARTED", "number": 4, "url": "job/data/job/etl/job/night%20ly/4/"}
    hook = json_record({"name": "night ly", "url": "job/data/job/etl/job/night%20ly/", "build": started})
    made.poll(2 * DAY)
    made.poll(60)
    api.builds["data/etl/night ly"] = [built("data/etl/night ly", 4, NOW - 5 * HOUR, "UNSTABLE", 2 * DAY + 5 * HOUR)]
    made.start(Jenkins(made.options, made.api))
    assert phases("jenkins", [hook, *made.poll(60)]) == {"build/data/etl/night%20ly/4": "FAILED"}
