"""`docs/reference/CONFIGURATION.md` lists every setting, with its default and an example that the loader takes.

Its complete example is started in `tests/manual/test_configuration_page.py`.
"""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from finality.kafka.client.connection import KafkaSettings
from finality.settings import Context, load_context
from finality.settings.aliases import ACTION_ALIASES, FLEET_ALIASES
from support.configuration_page import EXAMPLE, LOGIN, SETTINGS

PAGE = "docs/reference/CONFIGURATION.md"
MAIL = 'alerts.receivers.mail.kind = "email"\nalerts.receivers.mail.url = "smtp://mail.example.com"'
COLLECTORS = """collectors.hpc.kind = "slurm"
alerts.receivers.book.kind = "plugin"
collectors.lab.kind = "temporal"
collectors.lab.url = "https://temporal.example.com"
"""
NOT_IN_THE_FILE = {"path"}
DOCUMENTED = {field: alias for alias, field in {**ACTION_ALIASES, **FLEET_ALIASES}.items()}


def settings(struct: Any = Context, path: str = "") -> Iterator[tuple[str, str]]:
    """Every setting of the loader and its default as people read it; a site is called SITE, and so on."""
    for field in msgspec.structs.fields(struct):
        kind, place = field.type, f"{path}{DOCUMENTED.get(field.encode_name, field.encode_name)}"
        inner = getattr(kind, "__args__", (None,))[-1]
        if isinstance(inner, type) and issubclass(inner, msgspec.Struct):
            yield from settings(inner, f"{place}.{name_in(place)}.")
        elif isinstance(kind, type) and issubclass(kind, msgspec.Struct):
            yield from settings(kind, f"{place}.")
        elif place not in NOT_IN_THE_FILE:
            yield place, "required" if field.required else shown(field.default)


def name_in(place: str) -> str:
    """What stands for any name in a table of tables."""
    return place.rpartition(".")[2].upper()[:-1]


def shown(default: Any) -> str:
    """A default in the words of the page."""
    if not default or default is msgspec.NODEFAULT:  # an empty dict comes from a factory
        return "none"
    if default is True:
        return "`true`"
    text = default if isinstance(default, str) else ", ".join(default) if isinstance(default, tuple) else f"{default:g}"
    return f"`{text}`"


def path_of(line: str) -> str:
    """The setting that a line of TOML sets."""
    steps = line.partition(" = ")[0].split(".")
    for table in (
        "sites",
        "sources",
        "receivers",
        "fleets",
        "tenants",
        "collectors",
        "registries",
        "groups",
        "plugins",
    ):
        if table in steps[: min(3, len(steps) - 2)]:
            place = steps.index(table)
            steps[place + 1] = name_in(table)
    return ".".join(steps)


def test_every_setting_has_its_line_and_default() -> None:
    known = dict(settings())
    assert {"namespace", "sites.SITE.redis.url", "sources.SOURCE.zone"} <= known.keys()
    assert {path_of(line): default for line, default in SETTINGS} == known, f"{PAGE}: one line for each setting"
    assert len(SETTINGS) == len(known)


@pytest.mark.parametrize(
    "text",
    [EXAMPLE, LOGIN, "\n".join([*(line for line, _ in SETTINGS), MAIL, COLLECTORS])],
    ids=["whole", "login", "lines"],
)
def test_the_loader_takes_what_is_shown(text: str, tmp_path: Path) -> None:
    file = tmp_path / "finality.toml"
    file.write_text(text)
    context = load_context(str(file))
    for site in context.sites.values():
        assert KafkaSettings.of(site.kafka).servers


def test_the_complete_example_leaves_out_logins_only() -> None:
    document = tomllib.loads(EXAMPLE)
    assert document.keys() == {path.partition(".")[0] for path, _ in settings()}
    assert len(document["sites"]) == 2
