"""A story as data, which can be shrunk, printed and saved."""

from __future__ import annotations

import json
from dataclasses import MISSING, dataclass, field, fields
from datetime import datetime

from promises.stories.design import ContractDesign

# When a story can start, in UTC. In Zurich, the clocks change at 01:00 UTC on 31 March and on 27 October 2024.
STARTS = {
    "ordinary": "2023-11-15T09:00Z",
    "before a holiday": "2023-12-24T22:57Z",
    "the day before summer time": "2024-03-30T09:00Z",
    "the day before winter time": "2024-10-26T09:00Z",
    "as summer time starts": "2024-03-31T00:57Z",
    "as winter time starts": "2024-10-27T00:57Z",
}


@dataclass(frozen=True)
class Step:
    """`name` is a function in one of the modules `*_steps.py`, and `options` are its keyword arguments."""

    name: str
    contract: int = 0
    options: dict = field(default_factory=dict)


@dataclass(frozen=True)
class Story:
    """The contracts, steps and settings of one story.

    `link` relates the second contract's series to the first's: after, after-today, after-shared or followedBy.
    """

    seed: str
    designs: tuple[ContractDesign, ...]
    steps: tuple[Step, ...]
    link: str = ""
    start: str = "ordinary"
    quiet: str = ""
    forgets_soon: bool = False  # The site remembers a job for a day, and its index keeps one for a week.
    mirror: str = ""  # the kind of a further receiver
    has_channel_only: bool = False  # The site has no receiver but a Slack bot, which allows the tenant one channel.
    is_replayed: bool = False  # It always gets the checks of order and restart.
    description: str = ""  # why it was saved

    @property
    def begin(self):
        return int(datetime.fromisoformat(STARTS[self.start]).timestamp())

    @property
    def has_schedule(self):
        """Whether a contract has a schedule, at first or after an edit."""
        return any(design.schedule for design in self.designs) or any(
            step.options.get("schedule") for step in self.steps
        )

    def document(self):
        """Return the story's JSON form, without the defaults."""
        steps = [{"step": step.name, "contract": step.contract, **step.options} for step in self.steps]
        return changed_fields(self) | {"designs": list(map(changed_fields, self.designs)), "steps": steps}

    @classmethod
    def of(cls, document):
        designs = tuple(ContractDesign(**_with_tuples(design)) for design in document["designs"])
        steps = [_with_tuples(step) for step in document["steps"]]
        steps = tuple(Step(step.pop("step"), step.pop("contract"), step) for step in steps)
        if not 1 <= len(designs) <= 3 or any(step.contract not in range(len(designs)) for step in steps):
            raise ValueError("a story needs one to three designs, and each step the number of one")
        return cls(**document | {"designs": designs, "steps": steps})

    def file_text(self):
        """Return the JSON text, with one line each for the description, the settings, and every design and step."""
        document = self.document()
        lists = {name: ",\n  ".join(map(json.dumps, document.pop(name))) for name in ("designs", "steps")}
        lines = [f'"description": {json.dumps(document.pop("description", ""))}', json.dumps(document)[1:-1]]
        lines += [f'"{name}": [\n  {items}]' for name, items in lists.items()]
        return "{" + ",\n ".join(lines) + "}\n"

    def text(self):
        settings = {name: value for name, value in changed_fields(self).items() if name not in ("designs", "steps")}
        lines = [f"Story: {_format_fields(settings)}"]
        lines += [
            f"  Contract {at}: {_format_fields(changed_fields(one)) or 'plain'}" for at, one in enumerate(self.designs)
        ]
        lines += [
            f"  - {step.name} (contract {step.contract}) {_format_fields(step.options)}".rstrip() for step in self.steps
        ]
        return "\n".join(lines)


def changed_fields(record):
    """Return the fields of a dataclass that differ from their defaults."""
    values = {one: getattr(record, one.name) for one in fields(record)}
    return {one.name: value for one, value in values.items() if one.default is MISSING or value != one.default}


def _with_tuples(document):
    return {name: tuple(value) if isinstance(value, list) else value for name, value in document.items()}


def _format_fields(values):
    return ", ".join(f"{name}={value}" for name, value in values.items())
