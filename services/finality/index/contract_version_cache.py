"""Looks up a contract version's `splitBy` labels and limits in the control topic, because entries lack them."""

from __future__ import annotations

from contextlib import suppress
from hashlib import sha256

from finality.clock import SystemClock
from finality.core.contracts.contract import Contract, ContractError, compile_contract
from finality.site.audit.control_tail import ControlTail
from finality.site.open_site import OpenSite

_PAUSE_NS = 60 * 10**9  # A standby site may get a contract later than its jobs, so an unknown one is looked up again.


class SplitLabels:
    """A cache of contract versions. It reads the new commands whenever a version is unknown."""

    def __init__(self, site: OpenSite) -> None:
        self._site = site
        self._tail = ControlTail()
        self._clock = SystemClock()
        self._labels: dict[str, tuple[str, ...]] = {"": ()}
        self._documents: dict[str, bytes] = {}
        self._contracts: dict[str, Contract] = {}
        self._retry_at: dict[str, int] = {}

    def __call__(self, version: str) -> tuple[str, ...]:
        """Return the `splitBy` label names of a contract version.

        Raises `DependencyError` while Kafka is unreachable.
        """
        if version not in self._labels and self._clock.monotonic_ns() >= self._retry_at.get(version, 0):
            self._read_commands()
            self._retry_at[version] = self._clock.monotonic_ns() + _PAUSE_NS
        return self._labels.get(version, ())

    def contract(self, version: str) -> Contract | None:
        """A contract version, or None if it is unknown. Raises `DependencyError` while Kafka is unreachable."""
        self(version)
        return self._compiled(version)

    def _read_commands(self) -> None:
        for given in self._tail.read(self._site):
            if given.command.op in ("contract", "rollout"):
                self._take(bytes(given.command.document))

    def _take(self, document: bytes) -> None:
        version = sha256(document).hexdigest()[:12]
        self._documents[version] = document
        if b'"splitBy"' not in document:  # Compiling every version would slow down the start.
            self._labels[version] = ()
        elif (contract := self._compiled(version)) is not None:
            self._labels[version] = contract.split_by

    def _compiled(self, version: str) -> Contract | None:
        if version not in self._contracts and version in self._documents:
            with suppress(ContractError):
                self._contracts[version] = compile_contract(self._documents[version])
        return self._contracts.get(version)
