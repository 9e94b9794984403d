"""The saved stories of the manual, as `stories.toml` describes them."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any

import msgspec


class Step(msgspec.Struct, forbid_unknown_fields=True):
    """What happens in one minute. A step with neither a report nor a command only explains what the product does."""

    at: str
    text: str
    report: dict[str, Any] = {}
    command: str = ""


class Story(msgspec.Struct, forbid_unknown_fields=True):
    """`contracts` maps each series to the spec of its contract, as one line of YAML."""

    columns: list[str]
    contracts: dict[str, str]
    steps: list[Step]

    @property
    def first_series(self) -> str:
        return next(iter(self.contracts))

    def step_at(self, minute: str) -> Step | None:
        return next((step for step in self.steps if step.at == minute), None)


def load_stories() -> dict[str, Story]:
    text = Path(__file__).with_name("stories.toml").read_text("utf-8")
    return msgspec.convert(tomllib.loads(text), dict[str, Story])
