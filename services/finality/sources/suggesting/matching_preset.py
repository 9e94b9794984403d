"""Recognises records that one of the presets reads."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any

from finality.core.errors import Rejected
from finality.sources.base import Reading
from finality.sources.declared.presets import preset_names, preset_text
from finality.sources.reading.payload import json_value
from finality.sources.suggesting.trial_run import results_of

_PROBE = 50  # records


def preset_for(samples: Sequence[Any]) -> str:
    """Return the first preset that maps more samples cleanly than it has problems with, or ""."""
    for name in preset_names():
        results = list(results_of(preset_text(name), samples))
        good = sum(bool(mapped.events and not mapped.unknown) for mapped, _ in results)
        if good > sum(bool(code or mapped.unknown) for mapped, code in results):
            return name
    return ""


def preset_advice(readings: Iterable[Reading]) -> str:
    """Return a hint that names a preset for a file that no built-in source reads, or "" if no preset matches."""
    samples = []
    for reading in islice(readings, _PROBE):
        with suppress(Rejected):
            samples.append(json_value(reading.value))
    name = preset_for(samples) if samples else ""
    return f"they match a preset, so add --mapping {name}" if name else ""
