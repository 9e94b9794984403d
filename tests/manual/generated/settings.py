"""The parts of the settings' pages that the loader decides: each default, and the old names.

The examples and descriptions in the configuration page are written by hand, because the code has none.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import msgspec

from finality.settings import Context
from support.tree import ROOT

CONFIGURATION_PAGE = ROOT / "docs/reference/CONFIGURATION.md"

_NOT_IN_THE_FILE = {"path"}
_TABLES_OF_TABLES = (
    "sites",
    "sources",
    "receivers",
    "fleets",
    "tenants",
    "collectors",
    "registries",
    "groups",
    "plugins",
)
_ROW = re.compile(r"^\| `([\w.]+ = .+?)` \| .*? \| ", re.M)


def defaults(struct: Any = Context, prefix: str = "") -> Iterator[tuple[str, str]]:
    """Every setting of the loader and its default as people read it; a site is called SITE, and so on."""
    for field in msgspec.structs.fields(struct):
        name = prefix + field.encode_name
        item_type = getattr(field.type, "__args__", (None,))[-1]
        if _is_table(item_type):
            yield from defaults(item_type, f"{name}.{_placeholder(name)}.")
        elif name == "failover.witness":  # Its other settings are described once, for a site's Redis.
            yield f"{name}.url", "none"
        elif _is_table(field.type):
            yield from defaults(field.type, f"{name}.")
        elif name not in _NOT_IN_THE_FILE:
            yield name, "required" if field.required else _formatted(field.default)


def _is_table(annotation: Any) -> bool:
    return isinstance(annotation, type) and issubclass(annotation, msgspec.Struct)


def _placeholder(table_name: str) -> str:
    """What stands for any name in a table of tables."""
    return table_name.rpartition(".")[2].upper()[:-1]


def _formatted(default: Any) -> str:
    if isinstance(default, bool):
        return f"`{str(default).lower()}`"
    if not default or default is msgspec.NODEFAULT:  # An empty dict comes from a factory.
        return "none"
    if isinstance(default, tuple):
        return f"`{', '.join(default)}`"
    return f"`{default}`" if isinstance(default, str) else f"`{default:g}`"


def setting_of(line: str) -> str:
    """The name of the setting that a line of TOML sets."""
    parts = line.partition(" = ")[0].split(".")
    for name in _TABLES_OF_TABLES:
        if name in parts[: min(3, len(parts) - 2)]:
            parts[parts.index(name) + 1] = _placeholder(name)
    return ".".join(parts)


def with_defaults(text: str) -> str:
    """The configuration page with the loader's default in each row."""
    known = dict(defaults())

    def row(match: re.Match[str]) -> str:
        name = setting_of(match[1])
        if name not in known:
            raise LookupError(f"{CONFIGURATION_PAGE.name} has a row for {name}, which is not a setting; remove it")
        return f"| `{match[1]}` | {known[name]} | "

    return _ROW.sub(row, text)
