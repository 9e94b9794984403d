"""Sends the output of runs, after their reports and apart from them. An output that is lost causes no warning."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from finality.features.scripts.delivery import Delivery
from finality.features.scripts.output_capture import CapturedText
from finality.features.scripts.spool import Spool

_MAX_SPOOLED = 50
_SETTLED = (202, 400, 404, 413)  # Sending it again cannot help.


class OutputDelivery:
    """Sends the outputs that belong to the reports of a `Delivery`."""

    def __init__(self, reports: Delivery) -> None:
        self._reports = reports
        self._spool = Spool(reports.spool.folder, *reports.spool.keys, kind="output", most=_MAX_SPOOLED)
        self._unspooled = b""

    def add(self, run: dict[str, Any], streams: Sequence[CapturedText]) -> None:
        """Take a run's output. That of a success is rarely needed, so it takes no place in the spool."""
        if not any(one.head.strip() or one.tail.strip() for one in streams):
            return
        document = {**run, **self._reports.spooled_fields(), "streams": [one._asdict() for one in streams]}
        self._unspooled = json.dumps(document).encode()
        if run["phase"] != "SUCCEEDED":
            with suppress(OSError):
                self._spool.add(self._unspooled)
                self._unspooled = b""

    def trim(self) -> None:
        """Keep the spooled outputs within their limit."""
        self._spool.trim()

    def flush(self) -> None:
        """Send the outputs, newest first, or discard them if the API keeps none. Call it after the reports are sent."""
        reports = self._reports
        if self._unspooled and reports.keeps_output:
            reports.post("script-outputs", reports.tenant, self._unspooled)
        own: list[tuple[Path, bytes]] = list(self._spool.oldest(_MAX_SPOOLED).items())
        for tenant, outputs in ((reports.tenant, own), *reports.written_without_token(self._spool).items()):
            for path, body in reversed(outputs):
                is_wanted = reports.keeps_output is not False
                if is_wanted and reports.post("script-outputs", tenant, body)[0] not in _SETTLED:
                    break
                self._spool.remove(path)
