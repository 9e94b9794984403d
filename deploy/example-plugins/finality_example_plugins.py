"""One plugin of each kind. Copy this folder to start your own package."""

import json
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from finality.plugins import ActionRequest, JobEvent, ReceiverPlugin, Reject, Retry, SourcePlugin, TargetPlugin

PHASES = {"running": "RUNNING", "ok": "SUCCEEDED", "error": "FAILED"}


class Backups(SourcePlugin):
    """Reads records such as {"backup": "db-17", "status": "ok", "bytes": 512}."""

    def start(self) -> None:
        self.bytes = 0

    def map(self, value: bytes, headers: Mapping[str, bytes]) -> Iterator[JobEvent]:
        try:
            record = json.loads(value)
            backup = str(record["backup"])
            status = str(record["status"])
            size = int(record.get("bytes", 0))
        except ValueError, KeyError, TypeError:
            raise Reject("the record must be a JSON object with backup and status") from None
        self.bytes += size
        yield JobEvent(id=backup, phase=PHASES.get(status, "UNKNOWN"), name=backup, metrics={"bytes": size})

    def metrics(self) -> Mapping[str, float]:
        return {"bytes": self.bytes}


class Spool(TargetPlugin):
    """Puts each request into the folder `folder`, where another program picks it up."""

    def check(self) -> None:
        if not isinstance(self.settings.get("folder"), str):
            raise Reject("set settings.folder to the spool folder")

    def run(self, request: ActionRequest) -> str:
        file = Path(self.settings["folder"]) / f"{request.id}.json"  # A retry writes the same file again.
        try:
            file.with_suffix(".new").write_text(json.dumps({"job": request.job, **request.arguments}))
            file.with_suffix(".new").replace(file)
        except OSError as error:
            raise Retry(f"{file.parent} cannot be written: {error.strerror}") from None
        return f"wrote {file.name}"


class Logbook(ReceiverPlugin):
    """Appends each alert to the file `path` as one line of JSON."""

    def check(self) -> None:
        if not isinstance(self.settings.get("path"), str):
            raise Reject("set settings.path to the file for the alerts")

    def start(self) -> None:
        self.file = Path(self.settings["path"]).open("a", encoding="utf-8")  # noqa: SIM115  # `drain` closes it.
        self.lines = 0

    def send(self, alert: Mapping[str, Any]) -> None:
        self.file.write(json.dumps(alert) + "\n")
        self.file.flush()
        os.fsync(self.file.fileno())  # Finality does not send the alert again once this method returns.
        self.lines += 1

    def metrics(self) -> Mapping[str, float]:
        return {"lines": self.lines}

    def drain(self) -> None:
        self.file.close()
