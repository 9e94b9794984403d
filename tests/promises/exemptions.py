"""Reads `exemptions.toml`, the list of all cases in which the judge accepts more than one result."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import NamedTuple


class Exemption(NamedTuple):
    """A case in which the judge accepts more than one result. It has exactly one of three justifications.

    `quote` is the sentence of the specification that allows it. `stories` are two stories that give Finality the same
    input but require different results. `fault` explains why a known violation is not fixed yet.
    """

    case: str
    quote: str = ""
    stories: tuple[str, ...] = ()
    fault: str = ""
    is_played: bool = True  # Otherwise the company never produces this known violation.


_LIST = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
EXEMPTIONS = {name: Exemption(**fields) for name, fields in _LIST.items()}


def exempt(name, applies=True):
    """Mark a use of the named exemption, and return `applies`. Raise `LookupError` if the name is not listed."""
    if name not in EXEMPTIONS:
        raise LookupError(f"The judge uses the exemption {name!r}, which exemptions.toml does not list.")
    return applies
