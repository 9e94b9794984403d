"""The listed rights are all that each service needs, for all that it does; Kafka's own authorizer judges."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

import pytest
from litestar import Litestar
from litestar.testing import TestClient

from clusters.secured import Secured
from finality.api.access import access_of
from finality.api.access.token_admin import Tokens
from finality.api.http.error_responses import HANDLERS
from finality.api.intake.routes import intake_routes
from finality.core.names import Names
from finality.core.records import CAUSE, KIND, REJECTED
from finality.kafka.alerts_topic import read_alerts
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.setup.acls import add_missing, grants_of
from finality.kafka.setup.permissions import services
from finality.settings import load_context
from support.api.gate_case import signed_in
from support.cases.site_case import SiteCase
from support.cases.workload import SOURCE, Workload, borg_rows
from support.command import finality
from support.systems.ci_stand_ins import JenkinsApi
from support.waiting import until
from support.web.raw_servers import RawServer

pytestmark = pytest.mark.release
PRINCIPALS = {service: f"User:{service.removesuffix('-from')}" for service in services()}
CONTRACT = """\
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: late, tenant: acme}
spec: {selector: {source: canonical}, targetState: {phase: SUCCEEDED}}
"""
OPTIONS = [word for service, principal in PRINCIPALS.items() for word in ("--principal", f"{service}={principal}")]


def _written(path: Path, namespace: str, secured: Secured, user: str) -> Path:
    """The configuration of a machine that logs in as this user; "": without a login."""
    lines = [f'namespace = "{namespace}"']
    for site in ("primary", "dr"):
        own = {"bootstrap.servers": secured.stack.cluster(site).bootstrap}
        options = ", ".join(
            f'"{name}" = "{value}"' for name, value in (secured.login(user, site=site) if user else own).items()
        )
        lines += [f"[sites.{site}]", f"kafka = {{{options}}}", f'redis = {{url = "{secured.stack.redis_urls[site]}"}}']
    path.write_text("\n".join(lines) + "\n")
    return path


def test_listed_permissions_suffice_for_every_service(secured: Secured, sites: Callable[..., SiteCase]) -> None:
    """Also what happens once in a while: a state is flushed, and an empty site begins from it."""
    here = sites(digest_every=50, sources=("google-borg", "canonical"))
    for site in (here.site, here.dr):
        assert add_missing(site.kafka, grants_of(here.site.names, PRINCIPALS))
    here.finality("setup", "check", "--acls", *OPTIONS).assert_exits(0)
    work = Workload(borg_rows(200))
    load = here.raw_load(work, each=10)
    configs = {
        user: _written(here.folder / f"{user}.toml", here.namespace, secured, user)
        for user in PRINCIPALS
        if not user.endswith("-from")
    }
    running = [
        here.launch("reconciler", "--flush-ms", "0", config=configs["reconciler"]),
        here.launch("ingest", config=configs["ingest"]),
        here.launch("projector", config=configs["projector"]),
        here.launch("learner", "--replica", "l1", config=configs["learner"]),
    ]
    for partition in range(2):
        until(
            lambda one=partition: here.marker(one), lambda: f"a flush; {[*map(str, running)]}", lambda: load.step(100)
        )
        marker = here.marker(partition)
        assert marker is not None
        here.await_index(partition, marker.index)
        here.expire("input", partition, marker.offset)
        here.expire("log", partition, marker.block_offset)
    running.append(here.launch("copier", "--site", "dr", config=configs["copier"]))
    running[-1].wait_for_line("ready", load.step)
    assert "dr starts from its verified state" in running[-1].output
    running.append(here.launch("reconciler", "--site", "dr", "--flush-ms", "0", config=configs["standby"]))
    here.write_input(0, b"\xff", ((KIND, REJECTED), (CAUSE, b"BROKEN")))
    here.await_outcomes(work, load)
    _people_ask(here, configs["people"])
    _api_lets_in(here, configs["api"])
    validator = here.finality("run", "validator", "--listen", "127.0.0.1:0", config=configs["validator"])
    until(
        lambda: "job alerts are sent from this site" in validator.output, lambda: f"a validator that leads: {validator}"
    )
    running.append(validator)
    _fleets_are_scaled(here, configs["scaler"])
    _a_collector_writes(here, configs["collector"])
    assert [service.code for service in running] == [None] * len(running), running


def _fleets_are_scaled(here: SiteCase, config: Path) -> None:
    """One of workers for jobs, and one of our own."""
    config.write_text(f"{config.read_text()}[fleets.jobs]\n[fleets.own]\nservice = 'ingest'\n")
    scaler = here.finality("run", "scaler", "--listen", "127.0.0.1:0", config=config)

    def sizes() -> dict[str, int]:
        shown = finality("--config", here.config, "fleets", "list", "--json", folder=here.folder)
        return {row["fleet"]: row["workers"] for row in shown.document["fleets"]}

    until(lambda: sizes() == {"primary/jobs": 10, "primary/own": 1}, lambda: f"{sizes()} of {scaler}")
    scaler.stop()


def _a_collector_writes(here: SiteCase, config: Path) -> None:
    """A record, its position, and the system alert of a second collector whose polls fail."""
    server = RawServer()
    server.reply = jenkins = JenkinsApi()
    jenkins.builds["etl"] = [{"number": 1, "url": "job/etl/1/", "building": True, "timestamp": time.time_ns() // 10**6}]
    table = f'kind = "jenkins"\nurl = "{server.url}"\ntenant = "acme"\ninterval = "1s"\nmax_lag = "2s"\n'
    config.write_text(f'{config.read_text()}[collectors.ci]\n{table}[collectors.gone]\n{table}watch = ["gone"]\n')
    collector = here.finality("run", "collector", config=config)

    def has_written() -> bool:
        kafka = here.site.kafka
        names = here.site.names
        notes = [record.key for record in read_to_end(kafka, names.notes, 0)]
        alerts = "".join(read_alerts(kafka, names))
        records = any(end_offsets(kafka, names.raw("canonical")).values())
        return records and b"collector/ci" in notes and "collector:gone" in alerts

    try:
        until(has_written, lambda: str(collector))
    finally:
        collector.stop()
        server.close()


def _people_ask(here: SiteCase, config: Path) -> None:
    """Commands that read, and some that write."""
    contract = here.folder / "contract.yaml"
    contract.write_text(CONTRACT)
    for words in (
        ("jobs", "list"),
        ("setup", "check"),
        ("contracts", "apply", str(contract)),
        ("sources", "close-gap", SOURCE, "0"),
        ("api", "token", "add", "--name", "ada", "--role", "reader", "--tenant", "acme"),
    ):
        command = here.finality(*words, config=config)
        until(lambda command=command: command.code is not None, str(command))
        assert command.code == 0, str(command)


def _api_lets_in(here: SiteCase, config: Path) -> None:
    """The API keeps a session, and sends an event."""
    context = load_context(str(config))
    tokens = Tokens(context)
    text = tokens.add("ci", "operator", ["*"]).text
    gate = access_of(context, "primary")
    assert signed_in(gate, text).principal.name == "ci"
    with TestClient(Litestar([intake_routes(context, gate)], exception_handlers=HANDLERS)) as client:

        def is_taken() -> bool:
            headers = {"authorization": f"Bearer {text}", "content-type": "application/json"}
            answer = client.post(f"/api/v1/events/{SOURCE}", content=borg_rows(200)[0], headers=headers)
            assert answer.status_code in (202, 503), answer.text
            return answer.status_code == 202

        until(is_taken, "an event by HTTP")
    gate.close()


def test_listed_permissions_suffice_for_setup(secured: Secured, tmp_path: Path) -> None:
    """And the command grants all others theirs."""
    config = _written(tmp_path / "setup.toml", "only.setup", secured, "setup")
    for site in ("primary", "dr"):
        settings = KafkaSettings.of({"bootstrap.servers": secured.stack.cluster(site).bootstrap})
        add_missing(
            settings, [row for row in grants_of(Names("only.setup"), PRINCIPALS) if row.principal == "User:setup"]
        )
    done = finality("--config", config, "setup", "apply", "--partitions", 2, folder=tmp_path)
    assert done.code == 0, done.err
    denied = finality("--config", config, "setup", "apply", "--partitions", 2, "--acls", *OPTIONS, folder=tmp_path)
    assert denied.code == 2
    assert "needs DESCRIBE on the cluster to read them, and ALTER to create them" in denied.err
    assert "Request(" not in denied.err
    config = _written(tmp_path / "open.toml", "only.setup", secured, "")
    lacking = finality("--config", config, "setup", "check", "--acls", *OPTIONS, folder=tmp_path)
    assert lacking.code == 1
    granted = finality("--config", config, "setup", "apply", "--partitions", 2, "--acls", *OPTIONS, folder=tmp_path)
    assert granted.code == 0, granted.err
    assert " 0 access rules" not in granted.err
    again = finality("--config", config, "setup", "check", "--acls", *OPTIONS, folder=tmp_path)
    assert again.code == 0, again.out
