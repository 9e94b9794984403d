"""Series, names, labels and search in the API, the client and the command line."""

from __future__ import annotations

import csv
import json
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from litestar.testing import TestClient
from typer.testing import CliRunner

from finality.api.caller_identity import Principal
from finality.api.documents import Job
from finality.api.http.job_responses import job_of
from finality.api.http.serve import Server
from finality.api.stream.server import message_of
from finality.cli.series import app
from finality.client import Finality
from finality.core.contracts.read_yaml import load_contract
from finality.features.contracts.apply import Applied
from finality.index import find_jobs
from finality.index.find_series import SeriesQuery
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, Mark
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import ApiCase
from support.api.written_runs import HOUR, T0, index_runs, run_entry
from support.command import faults_of

Client = TestClient[Any]
MESSAGE = '=HYPERLINK("x") Überlauf: <b>disk</b> full'
DAILY = """{apiVersion: finality.dev/v1alpha1, kind: StatefulJob, metadata: {name: daily, tenant: acme},
  spec: {selector: {job: report}, deadline: 6h, expect: {cron: "0 5 * * *"}, limits: {runTime: 1h30m},
    targetState: {phase: SUCCEEDED, metrics: {rows: "> 10.5"}}}}"""
EARLIER_LIMITS = {"runTime": "<= 1h", "metrics.rows": "> 5", "phase": "SUCCEEDED"}
PAY = {"series": "billing", "labels": {"team": "pay", "env": "prod"}}
RUNS = [  # The latest runs come first, as in an import, so the order of changes is not the order of events.
    run_entry("b9", 72, "VIOLATED", name="Billing export", message=MESSAGE, url="https://example.com/9", **PAY),
    *[run_entry(f"b{day}", 24 * day, **PAY) for day in (2, 1, 0)],
    run_entry("s2", 30, series="sync", labels={"team": "payroll", "env": "prod"}),
    run_entry("s1", 5, "VIOLATED", series="sync"),
    run_entry("s0", 0, "EXPIRED", series="sync", end=str(T0 + 29 * HOUR)),
    run_entry("r1", 5, series="report", contract=["daily", "v"]),
    run_entry("r2", 29, "VIOLATED", name="x", reason="NEVER_BEGAN", contract=["daily", "v"], expected=EARLIER_LIMITS),
    run_entry("t1", 1, "", name="train", parent="acme/airflow/prod/run/b9"),
    run_entry("o1", 1, "", series="overdue", **{"class": "due"}),
    run_entry("u1", 1, "UNPROVEN", series="vague"),
    run_entry("old", 2, "VIOLATED"),
    run_entry("z1", 80, tenant="zeta", **PAY),
    run_entry("z2", 80, "VIOLATED", tenant="zeta", series="secret", message="disk"),
]


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiCase]:
    contract, _ = load_contract(DAILY, "daily")
    assert contract is not None
    with closing(ApiCase(tmp_path_factory.mktemp("series"), (), contracts=lambda: [Applied(contract, 1)])) as made:
        index_runs(made.path, RUNS)
        made.principals = {"": Principal("a", "reader", frozenset({"acme"})), "all": Principal("b", "reader", None)}
        yield made


@pytest.fixture(scope="module")
def client(case: ApiCase) -> Iterator[Client]:
    with case.client() as made:
        yield made


def ask(client: Client, path: str, who: str = "") -> Any:
    answer = client.get(f"/api/v1/{path}", headers={"x-who": who})
    assert answer.status_code == 200, answer.text
    return answer.json()


def test_the_status_follows_the_latest_run_by_event_time(client: Client) -> None:
    page = ask(client, "series")
    assert [(row["name"], row["status"], row["last_run"]["name"]) for row in page["series"]] == [
        ("billing", "failing", "b9"),
        ("vague", "failing", "u1"),
        ("overdue", "late", "o1"),
        ("report", "late", "r2"),
        ("train", "running", "t1"),
        ("sync", "ok", "s2"),
    ]
    assert [row["name"] for row in page["series"] if "UNPROVEN" in row["note"]] == ["vague"]
    assert page["counts"] == {"failing": 2, "late": 2, "running": 1, "ok": 1}
    assert page["unproven"] == 1


def test_series_has_its_statistics_and_its_next_expected_run(client: Client) -> None:
    rows = {row["name"]: row for row in ask(client, "series")["series"]}
    billing = rows["billing"]
    report = rows["report"]
    assert billing["success_rate"] == 0.75
    assert billing["typical_duration_s"] == 60
    assert billing["next_expected"] == "2026-03-06T00:00:00Z"
    assert billing["next_basis"] == "estimate"
    assert report["next_expected"][10:] == "T05:00:00Z"
    assert report["next_basis"] == "contract"
    assert report["next_expected"] > time.strftime("%Y-%m-%dT%H:%M", time.gmtime(time.time() - 60))
    assert [rows[name]["success_rate"] for name in ("vague", "train")] == [0, None]
    assert rows["sync"]["next_expected"] == ""


def test_series_are_filtered_and_paged(client: Client) -> None:
    first = ask(client, "series?status=late&limit=1")
    second = ask(client, f"series?status=late&limit=1&cursor={first['next']}")
    assert [page["series"][0]["name"] for page in (first, second)] == ["overdue", "report"]
    assert second["next"] is None
    assert [row["name"] for row in ask(client, "series?text=BILL")["series"]] == ["billing"]


def test_the_calendar_uses_the_callers_zone(client: Client) -> None:
    def days(zone: str) -> dict[str, Any]:
        found = ask(client, f"series/detail?tenant=acme&name=sync&zone={zone}")["days"]
        return {day["date"]: (day["runs"], day["job"][-2:]) for day in found if day["runs"]}

    utc = {"2026-03-02": ({"expired": 1, "failed": 1}, "s1"), "2026-03-03": ({"succeeded": 1}, "s2")}
    assert days("UTC") == days("../nowhere") == utc
    assert days("America/Los_Angeles") == {"2026-03-01": utc["2026-03-02"], "2026-03-02": utc["2026-03-03"]}


def test_the_limits_of_the_contract_are_numbers(client: Client) -> None:
    limits = ask(client, "series/detail?tenant=acme&name=report")["limits"]
    assert {row["item"]: row["value"] for row in limits} == {"runTime": 5400, "metrics.rows": 10.5, "deadline": 21600}


@pytest.mark.parametrize("scanned", [2, 1_000])
@pytest.mark.parametrize(
    ("query", "wanted"),
    [
        ("series=billing", "b9 b2 b1 b0"),
        ("series=billing&outcome=VIOLATED", "b9"),
        ("series=bill", ""),
        ("series=secret", ""),
        ("label=team=pay", "b9 b2 b1 b0"),
        ("label=env=prod&label=team=payroll", "s2"),
        ("text=BILLING", "b9 b2 b1 b0"),
        ("text=ling exp", "b9"),
        ("text=überlauf: <b>", "b9"),
        ("text=Ü", "b9"),
        ("text=disk", "b9"),
        ("text=run/s&label=team=payroll", "s2"),
        ("parent=acme/airflow/prod/run/b9", "t1"),
        ("ungrouped=true", "old"),
        ("unmet=true&since=2026-03-02T04:00:00Z", "b9 r2 s1 s0"),
    ],
)
def test_jobs_are_filtered_and_ordered_by_event_time(
    client: Client, monkeypatch: pytest.MonkeyPatch, scanned: int, query: str, wanted: str
) -> None:
    monkeypatch.setattr(find_jobs, "_LOOKED_AT", scanned)
    found = []
    cursor = ""
    while cursor is not None:
        page = ask(client, f"jobs?order=time&limit=3&{query}" + (cursor and f"&cursor={cursor}"))
        found = found + [job["name"] for job in page["jobs"]]
        cursor = page["next"]
    assert found == wanted.split()
    assert {job["name"] for job in ask(client, f"jobs?{query}")["jobs"]} == set(found)


def test_a_label_without_a_value_is_rejected(client: Client) -> None:
    answer = client.get("/api/v1/jobs?label=team")
    assert answer.status_code == 400
    assert "name=value" in answer.json()["detail"]


def test_the_summary_lists_the_newest_by_event_time(client: Client) -> None:
    broken = ask(client, "summary")["broken"]
    assert [[job["name"] for job in row["jobs"]] for row in broken] == [["b9", "s1", "old", "s0"], ["r2"]]


def test_job_description_is_the_same_in_list_state_export_and_stream(client: Client, case: ApiCase) -> None:
    key = "acme/airflow/prod/run/b9"
    wanted = {"display_name": "Billing export", "message": MESSAGE, "url": "https://example.com/9", **PAY}
    row = case.jobs.job(key)
    assert row is not None
    streamed = message_of(job_of(row))
    for document in (
        ask(client, "jobs?text=b9")["jobs"][0],
        ask(client, f"jobs/{key}/contract-state"),
        ask(client, "jobs.ndjson?series=billing&outcome=VIOLATED"),
        {name: getattr(streamed, name) for name in wanted},
    ):
        assert {name: document[name] for name in wanted} == wanted
    assert ask(client, "jobs?ungrouped=true")["jobs"][0]["display_name"] == "old"


def test_the_csv_export_keeps_text_as_text(client: Client) -> None:
    lines = client.get("/api/v1/jobs.csv?label=team=pay&order=time").text.splitlines()
    first = next(csv.DictReader(lines))
    assert first["message"] == f"'{MESSAGE}"
    assert first["labels"] == "team pay; env prod"
    assert first["attempts"] == ""
    assert len(lines) == 5
    assert list(first) == [name for name in Job.__struct_fields__ if name != "unmet_wording"]


def test_another_tenants_series_leave_no_trace(client: Client) -> None:
    assert [row["tenant"] for row in ask(client, "series?text=billing", "all")["series"]] == ["acme", "zeta"]
    assert [job["name"] for job in ask(client, "jobs?series=billing&order=time&limit=2", "all")["jobs"]] == ["z1", "b9"]
    for query in ("tenant=zeta", "text=secret"):
        page = ask(client, f"series?{query}")
        assert page["series"] == []
        assert sum(page["counts"].values()) == 0
    foreign, absent = (client.get(f"/api/v1/series/detail?tenant=zeta&name={name}") for name in ("secret", "none"))
    assert foreign.status_code == 404
    assert foreign.content == absent.content


def test_the_client_and_the_command_list_series(tmp_path: Path) -> None:
    with closing(ApiCase(tmp_path, ())) as case, closing(Server(case.app, Address("127.0.0.1", 0))) as server:
        index_runs(case.path, RUNS)
        url = f"http://{server.address}"
        jobs = Finality(url).jobs(tenant="acme", series="billing", labels=PAY["labels"], order="time")
        assert [job.display_name for job in jobs] == ["Billing export", "billing", "billing", "billing"]
        table = CliRunner().invoke(app, ["list", "--api", url, "--tenant", "acme"]).stdout.splitlines()
        document = json.loads(CliRunner().invoke(app, ["list", "--api", url, "--limit", "1", "--json"]).stdout)
    expected = "billing acme failing (notifies no one) 2026-03-05 00:00 75% 1m ~2026-03-06 00:00"
    assert " ".join(table[1].split()).startswith(expected)
    assert faults_of("series-list", document) == []
    assert "failing (unproven, notifies no one)" in table[2]
    assert ([row["name"] for row in document["series"]], document["more"]) == (["billing"], True)


def test_a_series_follows_runs_that_move_or_are_deleted(tmp_path: Path) -> None:
    path = tmp_path / "i"
    index_runs(path, [run_entry("a", 1, "VIOLATED", series="one"), run_entry("b", 2, "", name="provisional")])
    index_runs(path, [run_entry("b", 2, series="one", labels={"a": "b"})], first=5_000)
    with closing(IndexReader(path)) as reader, closing(IndexWriter(open_tables(path, "h"))) as writer:

        def states() -> dict[str, list[str]]:
            return {row.name: [run.state for run in row.runs] for row in reader.series(SeriesQuery(), 9)[0]}

        assert states() == {"one": ["succeeded", "failed"]}
        now = T0 // 10**6 + 5_000
        writer.write([], {0: Mark(b"", now, 5_000)})
        assert writer.prune(1_000, now, 9) == 1
        assert states() == {"one": ["succeeded"]}
        writer.forget(0)
        assert states() == {}


def test_a_run_with_a_wrong_clock_does_not_hide_later_failures(tmp_path: Path) -> None:
    far = (time.time_ns() - T0) / HOUR + 24 * 365
    index_runs(tmp_path / "i", [run_entry("a", far, series="one"), run_entry("b", 1, "VIOLATED", series="one")])
    with closing(IndexReader(tmp_path / "i")) as reader:
        assert reader.series(SeriesQuery(), 9)[1] == {"failed": 1}
