"""Determines from a contract's selector which of a collector's watched items its jobs come from."""

from __future__ import annotations

from finality.core.contracts.contract import Contract
from finality.options import CollectorOptions

__all__ = ["items_selected"]

_LABELS = {"github": "repository", "gitlab": "project", "slurm": "cluster"}
_SERIES_SEPARATORS = {"github": "/", "gitlab": "@", "jenkins": "/"}


def items_selected(contract: Contract, options: CollectorOptions) -> tuple[str, ...]:
    """The items that the selector is limited to, or nothing if the contract may concern any of them."""
    if contract.terms is not None and (contract.terms.upstream or contract.terms.followed_by):
        return ()  # The other run may come from any item.
    label = dict(contract.labels).get(_LABELS.get(options.kind, ""), "").casefold()
    separator = _SERIES_SEPARATORS.get(options.kind)
    start = contract.series.literals()[0].casefold() if separator and contract.series is not None else ""
    instance = (contract.instance or "").rpartition(":")[2].casefold() if options.kind == "slurm" else ""
    names = {item: item.strip("/").casefold() for item in options.watch}
    return tuple(
        item
        for item, name in names.items()
        if name and (name in (label, instance) or start.startswith(f"{name}{separator}"))
    )
