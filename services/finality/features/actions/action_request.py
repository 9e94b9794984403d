"""An action request, as stored in the commands topic."""

from __future__ import annotations

import msgspec

from finality.core.series_aliases import REPORTED_AS


class Order(msgspec.Struct, frozen=True, gc=False):
    """An action request: a command entry of the certified log.

    `id` is the idempotency key. `time` is log time in ns, and `expires_after` counts from it. `name`, `series`,
    `labels` and `slot` (ns UTC) describe the job. `requested_by` is the operator, if any.
    `epoch` is the epoch in which the request was made.
    """

    action: str
    attempt: int
    contract: tuple[str, str]
    expires_after: str
    id: str
    job: str
    time: str
    labels: dict[str, str] = {}
    name: str = ""
    requested_by: str = ""
    series: str = ""
    slot: str = ""
    epoch: int = 0

    @property
    def tenant(self) -> str:
        """The tenant of the job."""
        return self.job.partition("/")[0]

    @property
    def reported_name(self) -> str:
        """The job's name in its own system, even if ingest has given the run another name of its series."""
        return self.labels.get(REPORTED_AS, self.name) if self.name and self.series in ("", self.name) else self.name

    @property
    def reported_series(self) -> str:
        """The series under which the job reports."""
        return self.series and self.labels.get(REPORTED_AS, self.series)

    @property
    def describes_job(self) -> bool:
        """Whether the request has the job's name, series or labels."""
        return bool(self.name or self.series or self.labels)

    @property
    def ends(self) -> int:
        """When the request expires, in ns UTC."""
        return int(self.time) + int(self.expires_after)


_order = msgspec.json.Decoder(Order)


def read_order(value: bytes | None) -> Order | None:
    """Decode an action request from a record's value. Return None for a filler record or any other value."""
    try:
        return _order.decode(value or b"")
    except msgspec.DecodeError:
        return None
