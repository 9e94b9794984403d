"""Reads `exemptions.toml`, the list of all cases in which the judge accepts more than one answer."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import NamedTuple


class Exemption(NamedTuple):
    """It has exactly one of three grounds.

    `quote` is the sentence of the specification that allows it. `stories` are two stories that give Finality the same
    input and require different answers. `fault` says why a known violation is not fixed yet.
    """

    case: str
    quote: str = ""
    stories: tuple[str, ...] = ()
    fault: str = ""
    is_played: bool = True  # Otherwise the company never produces this known violation.


_LIST = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
EXEMPTIONS = {name: Exemption(**fields) for name, fields in _LIST.items()}


def exempt(name, applies=True):
    """Return `applies`, which says whether a case is the one that the list describes under this name."""
    if name not in EXEMPTIONS:
        raise LookupError(f"The judge uses the exemption {name!r}, which exemptions.toml does not list.")
    return applies
