"""The collector's position and its open jobs, in a ConfigMap that any replica can read."""

from __future__ import annotations

import zlib
from base64 import b64decode, b64encode

import msgspec

from finality.features.kubernetes.client import MERGE, Client, Refusal, Resource
from finality.runtime.service_log import SERVICE_LOG

_CONFIG_MAPS = Resource("", "v1", "configmaps")
_MAX_BYTES = 900_000  # A ConfigMap holds one MiB.
_MAX_PLAIN_BYTES = 64 << 20


class Checkpoint(msgspec.Struct):
    """The collector's checkpoint.

    `site` identifies the log that has all events up to `versions`. `open` has the keys and revisions of open jobs, by
    stream.
    """

    site: str = ""
    versions: dict[str, str] = {}
    open: dict[str, dict[str, str]] = {}


class Checkpoints:
    """Loads and saves the checkpoint. Both methods raise the errors of `Client`."""

    def __init__(self, client: Client, namespace: str, name: str) -> None:
        self._client = client
        self._namespace = namespace
        self._name = name

    def load(self) -> Checkpoint:
        """The last checkpoint. Without a valid one, the collector lists everything again."""
        found = self._client.find(_CONFIG_MAPS.path(self._namespace, self._name)) or {}
        try:
            plain = zlib.decompressobj().decompress(b64decode(found["binaryData"]["checkpoint"]), _MAX_PLAIN_BYTES)
            return msgspec.json.decode(plain, type=Checkpoint)
        except KeyError, ValueError, zlib.error, msgspec.MsgspecError:
            return Checkpoint()

    def save(self, checkpoint: Checkpoint) -> None:
        """Replace the stored checkpoint. If it is too large, the newest open jobs are left out."""
        while len(packed := zlib.compress(msgspec.json.encode(checkpoint), 1)) > _MAX_BYTES:
            text = "the collector cannot remember all open jobs, so some may stay open if they vanish during an outage"
            SERVICE_LOG.begins("checkpoint_full", text, quiet_period_s=60.0)
            kept = {name: dict(list(jobs.items())[: len(jobs) * 3 // 4]) for name, jobs in checkpoint.open.items()}
            checkpoint = Checkpoint(checkpoint.site, checkpoint.versions, kept)
        body = {"metadata": {"name": self._name}, "binaryData": {"checkpoint": b64encode(packed).decode()}}
        try:
            self._client.send("PATCH", _CONFIG_MAPS.path(self._namespace, self._name), body, MERGE)
        except Refusal as error:
            if error.status != 404:
                raise
            self._client.send("POST", _CONFIG_MAPS.path(self._namespace), body)
