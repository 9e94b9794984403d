"""Settings accept their documented names as well as their old ones, and errors show the name that is in the file."""

from __future__ import annotations

import copy
import tomllib
from typing import Any

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.settings import Context
from finality.settings.aliases import ACTION_ALIASES, FLEET_ALIASES, resolve_aliases

# Table, documented name, old name, and a valid value that is not the default.
SETTINGS = [
    ("fleets.etl", "min_workers", "least", 3),
    ("fleets.etl", "max_workers", "most", 50),
    ("fleets.etl", "startup_time", "comes", "2m"),
    ("fleets.etl", "min_samples", "few", 7),
    ("fleets.etl", "jobs_per_worker", "places", 4),
    ("actions", "concurrency", "at_once", 2),
    ("actions", "rate_per_minute", "a_minute", 11),
    ("actions", "tenant_rate_per_minute", "tenant_a_minute", 12),
    ("actions", "target_rate_per_minute", "target_a_minute", 13),
]
each_setting = pytest.mark.parametrize(("table", "new", "old", "value"), SETTINGS, ids=[row[1] for row in SETTINGS])


def resolved(text: str) -> dict[str, Any]:
    return resolve_aliases(tomllib.loads(text), "finality.toml")


def loaded(text: str) -> Context:
    return msgspec.convert({"sites": {}, **resolved(text)}, Context)


def error_of(text: str) -> str:
    with pytest.raises(UsageError) as raised:
        resolved(text)
    message = str(raised.value)
    assert "\n" not in message
    return message


def test_every_alias_is_covered_here() -> None:
    assert {new: old for _, new, old, _ in SETTINGS} == {**FLEET_ALIASES, **ACTION_ALIASES}


@each_setting
def test_both_names_set_the_same_field(table: str, new: str, old: str, value: object) -> None:
    context = loaded(f"[{table}]\n{new} = {value!r}")
    assert getattr(context.actions if table == "actions" else context.fleets["etl"], old) == value
    assert context == loaded(f"[{table}]\n{old} = {value!r}") != loaded(f"[{table}]")


@each_setting
def test_giving_both_names_is_an_error_even_with_equal_values(table: str, new: str, old: str, value: object) -> None:
    message = error_of(f"[{table}]\n{old} = {value!r}\n{new} = {value!r}")
    assert message.startswith(f"finality.toml: {table}: {new} and {old} ")


@each_setting
@pytest.mark.parametrize("invalid", ["-1", "1.5", "true", "'soon'", "[1]", "{a = 1}"])
def test_an_invalid_value_is_reported_under_its_key(
    table: str, new: str, old: str, value: object, invalid: str
) -> None:
    assert error_of(f"[{table}]\n{new} = {invalid}").startswith(f"finality.toml: {table}.{new} ")


def test_the_upper_limit_of_the_field_applies() -> None:
    assert loaded("[actions]\nconcurrency = 100").actions.at_once == 100
    assert "<= 100" in error_of("[actions]\nconcurrency = 101")


@pytest.mark.parametrize(
    ("lines", "low", "high"),
    [
        ("min_workers = 5\nmax_workers = 3", "min_workers (5)", "max_workers (3)"),
        ("least = 5\nmax_workers = 3", "least (5)", "max_workers (3)"),
        ("min_workers = 5\nmost = 3", "min_workers (5)", "most (3)"),
        ("min_workers = 11", "min_workers (11)", "max_workers (10 by default)"),
    ],
)
def test_an_empty_worker_range_is_reported_with_the_keys_in_the_file(lines: str, low: str, high: str) -> None:
    assert f"fleets.etl: {low} is greater than {high};" in error_of(f"[fleets.etl]\n{lines}")


def test_each_fleet_may_mix_the_names() -> None:
    fleets = loaded("[fleets.a]\nmin_workers = 4\nmost = 4\n[fleets.b]\nleast = 0\nmax_workers = 2").fleets
    assert {name: (row.least, row.most) for name, row in fleets.items()} == {"a": (4, 4), "b": (0, 2)}


@pytest.mark.parametrize(
    "text",
    [
        "",
        "actions = 1\nfleets = [1]",
        "fleets = {etl = 'x'}",
        "[fleets.etl]\nleast = 5\nmost = 3\ncomes = 'soon'",
        "[fleets.etl]\nconcurrency = 1\n[actions]\nmax_workers = 1",
        "[fleets.max_workers]\n[alerts]\nconcurrency = 1",
    ],
)
def test_everything_else_is_left_for_the_loader(text: str) -> None:
    assert resolved(text) == tomllib.loads(text)


def test_an_invalid_old_name_beside_an_alias_is_reported_by_the_loader() -> None:
    with pytest.raises(msgspec.ValidationError, match="least"):
        loaded("[fleets.etl]\nleast = 'x'\nmax_workers = 3")


def test_the_document_is_not_modified() -> None:
    document = tomllib.loads("[fleets.etl]\nmax_workers = 3\n[actions]\nconcurrency = 1")
    before = copy.deepcopy(document)
    assert resolve_aliases(document, "finality.toml") != before
    assert document == before
