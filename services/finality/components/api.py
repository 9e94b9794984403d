"""The factory for the HTTP API and the dashboard."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from pathlib import Path

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.features.drills.past import REPORTS, past_drills
from finality.features.self_monitoring.monitor import Monitor
from finality.host.shared import Shared
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.intake_beats import BEAT_S, IntakeBeat
from finality.settings import Context
from finality.settings.scrubbing import secrets_of
from finality.sources.event_rules import RuleSettings

try:
    from finality.api.access.issuer_routes import issuer_routes
    from finality.api.access.keeper import repeat
    from finality.api.access.session_routes import session_routes
    from finality.api.access.token_routes import token_routes
    from finality.api.intake.admission import Admission
    from finality.api.intake.open_runs import OpenRuns
    from finality.api.intake.outbox import Outbox
    from finality.api.intake.rate_buckets import RateBuckets
    from finality.api.intake.routes import intake_routes
    from finality.api.intake.script_routes import script_routes
    from finality.api.nodes.routes import agent_routes
    from finality.api.routes.alerts import alert_routes
    from finality.api.routes.receivers import receiver_routes
    from finality.api.service import ApiOptions, ApiService
    from finality.components.gate import gate_of
except ModuleNotFoundError as error:
    raise UsageError(f"the API needs the package {error.name}: install finality[api]") from None

__all__ = ["api_of", "build"]


def build(launch: Launch) -> ApiService:
    """The API. Raises `UsageError` for an address that it cannot or must not serve."""
    shared, context = launch.shared, launch.shared.context
    address, gate = gate_of(launch)
    closing = ExitStack()
    closing.callback(gate.close)
    try:
        clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
        names = Names.of(context.namespace)
        outbox = Outbox(clusters, names, shared.active_site().name)
        runs = OpenRuns(partial(read_to_end, clusters[shared.site], names.notes, 0), gate.say)
        buckets = RateBuckets(context.tenants)
        rules = RuleSettings(context.redact, context.sources, secrets_of(context))
        more = [
            session_routes(gate),
            token_routes(gate, context.api.oidc.token_lifetime),
            receiver_routes(gate, lambda: shared.context.alerts),
            issuer_routes(gate, gate.issuer, context.api.oidc.callback, context.api.oidc.session),
            intake_routes(context, gate, outbox, buckets),
            script_routes(Admission(gate, outbox, buckets), runs, rules),
            alert_routes(gate, gate.noted.listing, gate),
        ]
        drills = partial(past_drills, launch.drills or REPORTS)
        options = ApiOptions(
            address, gate.noted, launch.cert, launch.key, None, drills, more, closing.close, buckets.figures, gate.say
        )
        by_root = {name for name, row in context.sources.items() if row.partition_by == "root"}
        admission = Admission(gate, outbox, buckets)
        options = options._replace(more_for=lambda given: [agent_routes(given, admission, by_root)])
        service = ApiService(context, shared.site, gate, options, shared)
    except BaseException:
        gate.close()
        raise
    heartbeat = IntakeBeat(clusters[shared.site], names.processes)
    closing.callback(heartbeat.close)
    closing.callback(repeat(heartbeat.beat, BEAT_S, "intake-beat").set)
    launch.announce(service.url)
    service.monitor = Monitor(shared, "api", SystemClock())
    return service


def api_of(
    context: Context, site: str, listen: str, cert: str, key: str, file: Path | None, drills: Path | None = None
) -> ApiService:
    """The API without a host. `file` holds its job index, and `drills` the drill reports."""
    return build(Launch(Shared(context, site, file), listen=listen, cert=cert, key=key, drills=drills))
