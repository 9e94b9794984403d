"""Every profile of `compose.yaml` does its job once, in the plain and in the secured setup. The tests run in order."""

from __future__ import annotations

import json
import re
import shutil
import time
from contextlib import ExitStack, closing

import pytest
import redis
from redis.exceptions import NoPermissionError

from support.engine.image_size import assert_small
from support.engine.project import FAILOVER_SERVICES, HOST, SERVICES, Project, running
from support.tree import ROOT
from support.workloads.declared import shows_working
from support.workloads.deployed_site import DeployedSite, OutsideSystems, settings_for
from support.workloads.network import inside_network

SECRETS = ROOT / ".finality" / "secured"
SECURED = "deploy/compose/secured/compose.yaml"
OUTSIDE = "tests/systems/profiles/outside.yaml"
TARGET = "http://scheduler:8080"  # The example action calls it.
DR_API = "http://127.0.0.1:8081"
BEYOND_A_LEASE_S = 30
RERUN = {"on": "VIOLATED", "action": "rerun", "budget": 1, "backoff": "0s", "expires": "10m"}
CONTRACT = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "again"}}
CONTRACT["spec"] = {"selector": {"series": "again"}, "targetState": {"phase": "SUCCEEDED"}, "compensations": [RERUN]}
FEATURES = """
import ctypes, holidays, psycopg
from google.type import date_pb2
assert ctypes.CDLL("libbpf.so.1").libbpf_major_version() >= 1
assert "2027-08-01" in holidays.country_holidays("CH", subdiv="ZH")
assert psycopg.pq.__impl__ == "binary"
"""


class Setup(Project):
    """One of the two setups, with a copy of the shipped settings to which the tests add theirs."""

    def __init__(self, engine, folder, is_secured):
        self.is_secured = is_secured
        self.settings = folder / "finality.toml"
        files, config = ((OUTSIDE, SECURED), SECRETS / "host.toml") if is_secured else ((OUTSIDE,), HOST)
        super().__init__(engine, *files, config=config, COMPOSE_SETTINGS=str(self.settings), PARTITIONS="2")
        shipped = (ROOT / "deploy/compose/finality.toml").read_text()
        shipped = re.sub(r"(?m)^\[archive\].*", '[archive]\ninterval = "5s"', shipped)
        self.configure(f'{shipped}{settings_for(TARGET)}[actions]\ntargets = ["{TARGET}"]\n')

    def configure(self, text):
        self.settings.write_text(text)
        if self.is_secured:
            self.engine.sh("deploy/compose/secured/make", COMPOSE_SETTINGS=str(self.settings))

    def add(self, profile):
        self.compose(f"--profile {profile} up --wait --wait-timeout 400")

    def logs(self):
        return self.compose("--profile '*' logs --tail 8 | cut -c 1-500")


@pytest.fixture(scope="module", params=["plain", "secured"])
def project(request, engine, tmp_path_factory):
    """The test's thread is in the engine's network meanwhile, where the published ports are."""
    with ExitStack() as started:
        if request.param == "secured":
            if SECRETS.exists():  # The script would rewrite the developer's own configurations.
                started.callback(SECRETS.rename(SECRETS.with_name("secured-kept")).rename, SECRETS)
            started.callback(shutil.rmtree, SECRETS, ignore_errors=True)
        started.enter_context(inside_network(engine.network))
        yield started.enter_context(running(Setup(engine, tmp_path_factory.mktemp("setup"), request.param != "plain")))


@pytest.fixture(scope="module")
def outside(project):
    (bridge,) = json.loads(project.engine.sh("ip -4 -json address show docker0"))
    with closing(OutsideSystems(bridge["addr_info"][0]["local"], 8080)) as systems:
        yield systems


@pytest.fixture(scope="module")
def site(project, outside):
    made = project.finality("api", "token", "add", "--name", "test", "--role", "admin", "--tenant", "*", "--json")
    assert made.code == 0, made
    project.add("api")
    return DeployedSite("http://127.0.0.1:8080", made.document["token"], project.logs)


def test_the_image_has_what_its_features_need(engine):
    run = "docker run --rm --read-only --network none"
    assert "accelerator: in use" in engine.sh(f'{run} "$FINALITY_IMAGE" --version 2>&1')
    engine.sh(f'{run} --entrypoint python3 "$FINALITY_IMAGE" -c "$FEATURES"', FEATURES=FEATURES)
    assert "Usage" in engine.sh(f'{run} --tty "$FINALITY_IMAGE" jobs list --help')
    assert_small(engine)


@shows_working("kafka-primary", "kafka-dr", "valkey-primary", "valkey-dr", "setup", *SERVICES)
def test_a_job_gets_its_outcome_at_both_sites(project, tmp_path):
    job = "default/canonical/shop/run/first"
    (tmp_path / "first.ndjson").write_text(json.dumps({"job": job, "phase": "SUCCEEDED"}) + "\n")
    project.do("replay", "--source", "canonical", tmp_path / "first.ndjson")
    project.await_outcomes({job: ("SUCCEEDED", "SATISFIED")})


@shows_working("api", "validator")
def test_the_profile_api_lists_jobs_and_sends_alerts(site, outside):
    site.job("run/first", outcome="SATISFIED")
    site.alerts_on_a_failure(outside)
    assert "/api/v1/jobs" in site.request("GET", "/api/v1/openapi.json")["paths"], (
        "it needs no package that was trimmed"
    )


@shows_working("executor")
def test_the_profile_actions_runs_the_example_action(project, site, outside, tmp_path):
    project.add("actions")
    (tmp_path / "again.json").write_text(json.dumps(CONTRACT))
    project.do("contracts", "apply", tmp_path / "again.json", "--wait", "150")
    site.send("default/canonical/shop/run/17", "FAILED", series="again")
    site.wait(lambda: "/jobs/17/rerun" in outside.posts(), "the action's request")


@shows_working("collector")
def test_the_profile_collectors_reports_a_build(project, site, outside):
    project.add("collectors")
    site.collects_a_build(outside)


@shows_working("archive")
def test_the_profile_archive_writes_to_its_volume(project, site):
    def finality(words):
        return project.compose(f"exec -T archive python3 -m finality {words}")

    project.add("archive")
    site.archives_its_log(finality)
    finality("verify --archive /var/lib/finality/archive")


@shows_working("scaler")
def test_the_profile_scaling_grows_a_fleet(project, site):
    project.add("scaling")
    site.grows_a_fleet("127.0.0.1:8091")


@shows_working("placer")
def test_the_profile_placement_grants_a_claim(project, site):
    project.add("placement")
    placer = DeployedSite("http://127.0.0.1:8082", site.token, site.logs)
    claim = {"id": "train", "tenant": "default", "cpu": 2, "memory": "4Gi"}
    assert placer.wait(lambda: placer.request("POST", "claims", claim), "the claim")["node"] in ("n1", "n2")


@shows_working("postgres", "indexer", "indexer-dr")
def test_the_profile_postgres_keeps_the_index_for_all_readers(project, site):
    project.configure(re.sub(r"(?m)^# (\[index\]|url = )", r"\1", project.settings.read_text()))
    project.add("postgres")
    project.compose(
        "up --wait --wait-timeout 400 --no-deps --force-recreate api validator scaler placer api-dr validator-dr"
    )
    site.job("run/first", outcome="SATISFIED")
    site.send("default/canonical/shop/run/shared", "FAILED")
    site.job("run/shared", outcome="VIOLATED")
    DeployedSite(DR_API, site.token, site.logs).job("run/shared", outcome="VIOLATED")
    assert "run/shared" in project.compose("exec -T postgres pg_dump --username finality --data-only")
    assert "sqlite" not in project.compose("exec -T api bash -c 'ls -l /proc/1/fd/ || true'")
    if project.is_secured:
        seen = project.compose("--profile '*' logs") + project.engine.sh("docker inspect $(docker ps -aq)")
        assert (SECRETS / "postgres.password").read_text().strip() not in seen


@shows_working(*FAILOVER_SERVICES, "api-dr", "executor-dr")
def test_after_a_switchover_the_second_site_accepts_events_and_runs_actions(project, site, outside):
    project.do("site", "switchover", "--wait", "300")
    second = DeployedSite(DR_API, site.token, site.logs)
    second.send("default/canonical/shop/run/18", "FAILED", series="again")
    second.wait(lambda: "/jobs/18/rerun" in outside.posts(), "the action's request")


@shows_working("witness")
def test_the_profile_witness_backs_the_active_site_without_the_standby(project, site):
    roles = {row["role"]: row["site"] for row in project.finality("site", "status", "--json").document["sites"]}
    active = site if roles["active"] == "primary" else DeployedSite(DR_API, site.token, site.logs)
    project.configure(re.sub(r"(?m)^# (\[failover\]|witness = )", r"\1", project.settings.read_text()))
    project.add("witness")
    project.compose("up --wait --wait-timeout 400 --no-deps --force-recreate r1 r2 r3 standby api api-dr")
    project.compose(f"kill valkey-{roles['standby']}")
    time.sleep(BEYOND_A_LEASE_S)
    active.wait(lambda: active.request("GET", "health/active"), "the backing")
    active.send("default/canonical/shop/run/backed", "FAILED")
    active.job("run/backed", outcome="VIOLATED")
    if project.is_secured:
        passwords = dict(line.split() for line in (SECRETS / "witness.users").read_text().splitlines())
        for login, error in (("", redis.AuthenticationError), (f"reader:{passwords['reader']}@", NoPermissionError)):
            witness = redis.from_url(f"rediss://{login}127.0.0.1:36379", ssl_ca_certs=str(SECRETS / "authority.pem"))
            with witness, pytest.raises(error):
                witness.set("grant", "forged")
