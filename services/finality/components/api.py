"""The factory for the HTTP API and the dashboard."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.features.drills.past_reports import REPORTS, past_drills
from finality.features.run_output.writer import writer_for
from finality.features.self_monitoring.monitor import Monitor
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.repeated_reads import RepeatedReads
from finality.kafka.intake_heartbeat import BEAT_S, IntakeBeat
from finality.runtime.telemetry.health import publish_work

try:
    from finality.api.access.connection_owner import can_tell_users
    from finality.api.access.oidc_login_routes import issuer_routes
    from finality.api.access.session_routes import session_routes
    from finality.api.access.token_refresher import repeat
    from finality.api.access.token_routes import token_routes
    from finality.api.backend.server_backend import FollowingBackend
    from finality.api.intake.admission import Admission
    from finality.api.intake.destination import Destination, health_routes
    from finality.api.intake.kafka_producer import Outbox
    from finality.api.intake.ping_pairing import OpenRuns
    from finality.api.intake.rate_buckets import RateBuckets
    from finality.api.intake.routes import intake_routes
    from finality.api.intake.script_routes import script_routes
    from finality.api.nodes.routes import agent_routes
    from finality.api.routes.alerts import job_alert_routes
    from finality.api.routes.receivers import receiver_routes
    from finality.api.service import HttpService
    from finality.components.gate import gate_of
except ModuleNotFoundError as error:
    raise UsageError(f"the API needs the package {error.name}: install finality[api]") from None


def build(launch: Launch) -> HttpService:
    """Build the API. Raises `UsageError` for an address that it cannot or must not serve."""
    shared = launch.shared
    context = shared.context
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    names = Names.of(context.namespace)
    address, gate = gate_of(launch)
    with ExitStack() as on_failure:
        on_failure.callback(gate.close)
        probes = ThreadPoolExecutor(len(clusters), "destination")
        on_failure.callback(probes.shutdown, wait=False)
        destination = Destination(context, shared.site, shared.active_site(), probes)
        outbox = Outbox(clusters, names, destination.site)
        outbox.require_storage = launch.require_storage
        backend = FollowingBackend(shared, gate.notes, gate.has_read, partial(past_drills, launch.drills or REPORTS))
        on_failure.callback(backend.close)
        on_failure.callback(backend.stop_work)
        notes = RepeatedReads(clusters[shared.site], names.notes)
        runs = OpenRuns(notes.read, gate.put_note)
        buckets = RateBuckets(context.tenants)
        by_root = {name for name, row in context.sources.items() if row.partition_by == "root"}
        outputs = writer_for(context.run_output, backend.rules, partial(_run_in, backend.runs.index))
        if outputs is not None:
            on_failure.callback(outputs.close)
        routes = [
            health_routes(destination.health),
            session_routes(gate),
            token_routes(gate, context.api.oidc.token_lifetime),
            receiver_routes(gate, lambda: shared.context.alerts),
            issuer_routes(gate, gate.issuer, context.api.oidc.callback, context.api.oidc.session),
            intake_routes(context, gate, outbox, buckets),
            script_routes(
                Admission(gate, outbox, buckets),
                runs,
                backend.rules,
                backend.runs.index,
                outputs,
                backend.contracts.as_set,
            ),
            job_alert_routes(backend, gate),
            agent_routes(backend, Admission(gate, outbox, buckets), by_root),
        ]
        service = HttpService(backend, gate, routes, address, launch.cert, launch.key)
        on_failure.pop_all()
    service.more_metrics = lambda: buckets.metrics() + (outputs.metrics() if outputs else [])
    if outputs is not None:
        service.closing.callback(outputs.close)
    heartbeat = IntakeBeat(clusters[shared.site], names.processes)
    service.closing.callback(gate.close)
    service.closing.callback(probes.shutdown, wait=False)
    service.closing.callback(notes.close)
    service.closing.callback(heartbeat.close)
    service.closing.callback(repeat(partial(_beat, heartbeat, outbox, destination), BEAT_S, "intake-beat").set)
    publish_work(outbox.work)
    launch.announce(service.url, gate.owner_token if gate.owner_token and not can_tell_users() else "")
    service.monitor = Monitor(shared, "api", SystemClock())
    return service


def _run_in(index: IndexReader, key: str) -> StoredRun | None:
    row = index.job(key)
    return None if row is None else row.run


def _beat(heartbeat: IntakeBeat, outbox: Outbox, destination: Destination) -> None:
    """Write a heartbeat unless reports are being refused, which can happen although the heartbeat's topic works."""
    destination.watch()
    if not outbox.is_refusing:
        heartbeat.beat()
