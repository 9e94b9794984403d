"""A contract that was written for a series or a label before its correction still selects its runs."""

from __future__ import annotations

import json

import pytest

from finality.core.event import decode_event
from finality.core.records import FORCED
from finality.features.collectors.kafka_output import Routing
from finality.features.collectors.systems.base import json_record
from finality.features.contracts.dry_run import Rehearsal
from finality.options import CollectorOptions
from finality.settings import Context
from finality.sources.files import FileRecords
from finality.sources.gitlab import SOURCE_BRANCH
from finality.sources.legacy_series_names import Dependants
from finality.sources.registry import source_by_name
from support.contract_documents import contract, tree
from support.ingesting import Ingesting

HOME = {"repository": {"full_name": "a/b"}, "workflow": {"name": "Deploy"}}
RUN = {"workflow_run": {"id": 7, "name": "Deploy 41", "status": "queued"}, **HOME}
JOB = {"workflow_job": {"id": 8, "name": "push", "workflow_name": "Deploy 41", "status": "queued"}, **HOME}
REF = "refs/merge-requests/3/head"
PIPELINE = {
    "object_kind": "pipeline",
    "object_attributes": {"id": 9, "status": "pending", "ref": REF, SOURCE_BRANCH: "fix"},
    "project": {"path_with_namespace": "a/b"},
}
BACKUP = {
    "apiVersion": "postgresql.cnpg.io/v1",
    "kind": "Backup",
    "metadata": {"name": "night-20260504020000", "namespace": "db", "labels": {"cnpg.io/scheduled-backup": "night"}},
    "status": {"phase": "running"},
}
PERCONA = {
    "apiVersion": "pxc.percona.com/v1",
    "kind": "PerconaXtraDBClusterBackup",
    "metadata": {"name": "cron-shop-1", "namespace": "db", "labels": {"ancestor": "night", "cluster": "shop"}},
    "status": {"state": "Running"},
}


@pytest.mark.parametrize(
    ("source", "record", "spec", "series"),
    [
        ("github", RUN, {"selector": {"series": "a/b/Deploy 41"}}, "a/b/Deploy 41"),
        ("github", RUN, {"selector": {"series": "a/b/Deploy 4*"}}, "a/b/Deploy 41"),
        ("github", JOB, {"selector": {"series": "a/b/Deploy */push"}}, "a/b/Deploy 41/push"),
        ("github", RUN, {"selector": {"job": "z"}, "after": [{"series": "a/b/Deploy 41"}]}, "a/b/Deploy 41"),
        ("github", RUN, {"selector": {"series": "a/b/Deploy*"}}, "a/b/Deploy"),
        ("kubernetes", BACKUP, {"selector": {"series": "db/night-*"}}, "db/night-20260504020000"),
        ("kubernetes", BACKUP, {"selector": {"series": "db/night"}}, "db/night"),
        ("kubernetes", PERCONA, {"selector": {"series": "db/cron-shop-*"}}, "db/cron-shop-1"),
        ("kubernetes", PERCONA, {"selector": {"series": "db/*"}}, "db/shop/night"),
        ("github", RUN, {"selector": {"series": "a/b/Deploy"}}, "a/b/Deploy"),
        ("github", RUN, {"selector": {"series": "a/b/Deploy 4*", "source": "jenkins"}}, "a/b/Deploy"),
        ("gitlab", PIPELINE, {"selector": {"series": "a/b@refs/merge-requests/*"}}, f"a/b@{REF}"),
        ("gitlab", PIPELINE, {"selector": {"series": "a/b@*"}}, "a/b@fix"),
    ],
)
def test_the_former_series_stays_only_for_a_contract_that_needs_it(source, record, spec, series) -> None:
    site = Ingesting()
    site.command("contract", document=tree(spec))
    assert site.event(source, record).series == series


def test_the_former_ref_stays_for_a_contract_that_needs_it() -> None:
    site = Ingesting()
    assert site.event("gitlab", PIPELINE).labels["ref"] == "fix"
    site.command("contract", document=tree({"selector": {"labels": {"ref": REF}}}))
    assert site.event("gitlab", PIPELINE).labels["ref"] == REF


def test_the_series_follows_the_commands_that_count() -> None:
    site = Ingesting()
    former = tree({"selector": {"series": "a/b/Deploy 4*"}})
    corrected = tree({"selector": {"series": "a/b/Deploy"}})
    elsewhere = former | {"metadata": {"name": "x", "tenant": "other"}}
    for op, fields, series in [
        ("contract", {"document": elsewhere}, "a/b/Deploy"),
        ("contract", {"document": former}, "a/b/Deploy 41"),
        ("contract", {"document": corrected, "if_version": "outdated"}, "a/b/Deploy 41"),
        ("contract", {"document": corrected}, "a/b/Deploy"),
        ("contract", {"document": former}, "a/b/Deploy 41"),
        ("contract-delete", {"tenant": "default", "name": "x"}, "a/b/Deploy"),
        ("contract", {"document": former}, "a/b/Deploy 41"),
    ]:
        site.command(op, **fields)
        assert site.event("github", RUN).series == series, (op, fields)
    site.command("epoch", (FORCED, b"true"), epoch=2, number=0, site="dr", generation=1)
    assert site.event("github", RUN).series == "a/b/Deploy"


def test_a_dry_run_fills_the_schedule_of_a_contract_on_a_title(tmp_path) -> None:
    runs = [
        {"id": day, "name": "Nightly", "status": "completed", "conclusion": "success"}
        | dict.fromkeys(("created_at", "run_started_at", "updated_at"), f"2026-01-0{day}T02:00:30Z")
        for day in (1, 2, 3)
    ]
    (tmp_path / "runs").write_text("\n".join(json.dumps({"workflow_run": run, **HOME}) for run in runs))
    spec = {"selector": {"series": "a/b/Nightly"}, "expect": {"cron": "0 2 * * *", "grace": "10m"}}
    rehearsal = Rehearsal([contract(spec)])
    rehearsal.read(FileRecords([tmp_path / "runs"], "github"), lambda *_: None)
    assert rehearsal.count(rehearsal.results()) == {"SATISFIED": 3}


def test_a_collector_with_its_own_instance_keeps_the_former_series() -> None:
    dependants = Dependants([contract({"selector": {"series": "a/b/Deploy 4*"}})])
    routing = Routing(Context(sites={}), CollectorOptions("github", instance="own"), lambda: dependants)
    ((_, routed),) = routing.route(json_record(RUN))
    assert decode_event(routed.value).series == "a/b/Deploy 41"


def test_the_key_of_a_dagster_asset_changes_nothing_that_a_selector_sees() -> None:
    record = {"eventType": "START", "eventTime": "2027-01-15T08:00:00Z", "run": {"runId": "r"}}
    record |= {"job": {"namespace": "data", "name": "orders"}, "outputs": [{"namespace": "db", "name": "orders"}]}
    plain, asset = (
        source_by_name("openlineage").map(json.dumps(record | {"producer": producer}).encode(), ()).events[0]
        for producer in ("https://example.com/other", "https://example.com/integration/dagster")
    )
    assert asset.job == f"{plain.job}%2Forders"
    assert asset.name == plain.name
    assert asset.series == plain.series
    assert asset.labels == plain.labels
