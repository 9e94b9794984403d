"""The factory for the validator, and for the gRPC job stream that it serves if it has an address."""

from __future__ import annotations

from contextlib import ExitStack
from typing import TYPE_CHECKING

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.components.validator_loop import Validator
from finality.core.errors import UsageError
from finality.core.interfaces import Clock
from finality.core.metrics import MetricSample
from finality.core.notes import Followed
from finality.features.alerts.http_post import receiver_route
from finality.features.alerts.rate_limited_sender import Senders
from finality.features.alerts.receivers.factory import kind_of
from finality.features.alerts.service import Alerting
from finality.features.alerts.top_causes import TopCauses
from finality.features.self_monitoring.monitor import Monitor
from finality.features.summaries.subscriptions import check_receivers
from finality.host.shared_resources import Shared
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context

if TYPE_CHECKING:
    from finality.api.access.authenticator import Gate
    from finality.api.stream.server import JobStream


def _stream_class() -> type[JobStream]:
    """Import and return `JobStream`. gRPC is optional and costs memory, so only a validator that listens imports it."""
    try:
        from finality.api.stream.server import JobStream
    except ModuleNotFoundError as error:
        raise UsageError(f"the validator needs the package {error.name}: install finality[api]") from None
    return JobStream


class ValidatorService(Validator):
    """The validator with its gRPC job stream at `address`. Raises `UsageError` if it cannot listen there."""

    def __init__(
        self, launch: Launch, listen: Address, gate: Gate, alerting: Alerting, notes: Followed, clock: Clock
    ) -> None:
        super().__init__(launch.shared, alerting, notes, clock)
        self._gate = gate
        with ExitStack() as on_failure:
            on_failure.callback(self._stop_threads)
            index = launch.shared.index()
            self._stream = _stream_class()(index, gate, listen, launch.cert, launch.key, gate.notes.redacted)
            on_failure.pop_all()
        self.address = self._stream.address

    def step(self) -> int:
        """See `Validator`. The server keeps responding while Kafka is unreachable."""
        self._stream.require_alive()
        return super().step()

    def metrics(self) -> list[MetricSample]:
        """See `Loop`."""
        return [MetricSample("finality_streams", self._stream.changes.streams), *super().metrics()]

    def close(self) -> None:
        """End the streams, then close the validator."""
        self._stream.close()
        super().close()
        self._gate.close()


def check(context: Context) -> None:
    """Raise `UsageError` if the key, the route or the summary of a receiver cannot be used."""
    check_receivers(context.alerts.receivers)
    for name, row in context.alerts.receivers.items():
        kind_of(name, row)
    receiver_route(context.alerts)


def _alerting(shared: Shared, clock: Clock, on_failure: ExitStack) -> Alerting:
    notes = shared.notes()
    on_failure.callback(notes.close)
    top_causes = TopCauses(lambda: shared.index().jobs)
    alerting = Alerting(shared.context.alerts, notes, clock, top_causes, shared.singleton(Senders))
    alerting.retry_refused(shared.renewed)
    return alerting


def build(launch: Launch) -> Validator:
    """Build the validator, with the gRPC job stream if `launch.listen` is set."""
    if launch.listen:
        return _with_stream(launch)
    shared = launch.shared
    clock = SystemClock()
    with ExitStack() as on_failure:
        notes = shared.notes()
        on_failure.callback(notes.close)
        validator = Validator(shared, _alerting(shared, clock, on_failure), notes, clock)
        on_failure.pop_all()
    validator.monitor = Monitor(shared, "validator", clock)
    return validator


def _with_stream(launch: Launch) -> ValidatorService:
    _stream_class()
    from finality.components.gate import gate_of

    shared = launch.shared
    clock = SystemClock()
    with ExitStack() as on_failure:
        address, gate = gate_of(launch)
        on_failure.callback(gate.close)
        notes = shared.notes()
        on_failure.callback(notes.close)
        alerting = _alerting(shared, clock, on_failure)
        service = ValidatorService(launch, address, gate, alerting, notes, clock)
        on_failure.pop_all()
    service.monitor = Monitor(shared, "validator", clock)
    return service
