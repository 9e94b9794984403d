"""Derives a job's name, series, labels and other descriptive fields from its events (section 15 of the
specification).
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from finality.verify.refold.hashing import canonical
from finality.verify.refold.merge_events import Evidence, Observation, Order

TEXTS = ("name", "series", "parent", "url")
LABELS = 32
LONGEST = 256
LARGEST_ENTRY = 65_536
_PLAIN = re.compile(r"[ -~]{1,128}")
_EXPENDABLE = ("labels", "metrics", "message", "url", "parent", "series", "name", "slot")


class Description:
    """A job's descriptive fields, merged from its events.

    `texts` and `labels` map each name to (order key, value). `message` is (order key, text, attempt, time). `judged`
    has the label values of the last attempt, which override `labels`. `gains` lists which of the name, series and URL
    are known, for a delta's signature.
    """

    def __init__(self, seen: Iterable[Observation], evidence: Evidence, judged: dict[str, str] | None = None) -> None:
        self.judged = judged or {}
        self._evidence = evidence
        self.texts: dict[str, tuple[Order, str]] = {}
        self.labels: dict[str, tuple[Order, str]] = {}
        self.slot: int | None = None
        self.message: tuple[Order, str, int, tuple[int, ...]] | None = None
        self.shown_message: str | None = None  # that of the attempt which the job shows
        self.gains: list[str] = []
        for one in seen:
            self.add(one)

    def add(self, one: Observation) -> None:
        """Merge one more observation. The caller must also add it to the evidence."""
        says = one.says
        order = one.order
        texts = self.texts
        count = len(self.texts)
        for field in TEXTS:
            if text := says.get(field):
                offer = (order, text[:LONGEST] if field == "name" else text)
                if field not in texts or offer > texts[field]:
                    texts[field] = offer
        if len(texts) != count:
            self.gains = ["+" + field for field in ("name", "series", "url") if field in texts]
        if says.get("labels"):
            self._add_labels(order, says["labels"])
        if says.get("slot") and (self.slot is None or int(says["slot"]) > self.slot):
            self.slot = int(says["slot"])
        if says.get("message"):
            message = (order, says["message"], one.attempt, () if one.at is None else (one.at,))
            self.message = message if self.message is None else max(self.message, message)

    def _add_labels(self, order: Order, offered: dict[str, str]) -> None:
        labels = self.labels
        for name, value in offered.items():
            offer = (order, value[:LONGEST])
            if offer > labels[name] if name in labels else _PLAIN.fullmatch(name):
                labels[name] = offer
        if len(labels) > LABELS:
            names = sorted(labels, key=lambda name: (name != "trigger", name))
            self.labels = {name: labels[name] for name in names[:LABELS]}

    @property
    def size(self) -> int:
        """The number of the job's known descriptive values and metrics."""
        single = [value for value in (self.slot, self.message) if value is not None]
        return len(self.texts) + len(self.labels) + len(self._evidence.metrics) + len(single)

    @property
    def current_message(self) -> str:
        """The job's error message, or "" if a later attempt or a success has superseded it."""
        if self.shown_message is not None:
            return self.shown_message
        if self.message is None:
            return ""
        order, text, attempt, at = self.message
        seen = self._evidence
        if attempt:
            is_earlier = attempt < seen.last_number
        else:
            is_earlier = bool(at) and seen.start is not None and at < (seen.start,)
        return "" if order < seen.order and (is_earlier or seen.phase == "SUCCEEDED") else text

    def brief_fields(self) -> dict[str, Any]:
        """Return the descriptive fields that every delta includes: the name, series and message, if known."""
        found: dict[str, Any] = {field: self.texts[field][1] for field in ("name", "series") if field in self.texts}
        if message := self.current_message:
            found["message"] = message
        return found

    def fields(self) -> dict[str, Any]:
        """Return all of the job's known descriptive fields and metrics, as they appear in an entry."""
        found: dict[str, Any] = {field: row[1] for field, row in self.texts.items()}
        if self.labels:
            found["labels"] = {name: self.judged.get(name, row[1])[:LONGEST] for name, row in self.labels.items()}
        if rows := self._evidence.metrics.items():
            plain = {name: row[1] for name, row in rows if row[1] != "NaN" and not row[2] and _PLAIN.fullmatch(name)}
            if plain:
                found["metrics"] = plain
        if self.slot is not None:
            found["slot"] = str(self.slot)
        if message := self.current_message:
            found["message"] = message
        return found

    def row(self) -> list[Any] | None:
        """Serialise the description for the job's state item (its 19th element), or return None if it is empty."""
        by_order: dict[Order, list[Any]] = {}
        for order, _ in (*self.texts.values(), *self.labels.values()):
            if order not in by_order:
                by_order[order] = [_stored(order), "", "", "", "", []]
        for field, (order, text) in self.texts.items():
            by_order[order][1 + TEXTS.index(field)] = text
        for name, (order, text) in sorted(self.labels.items()):
            by_order[order][-1].append([name, text])
        layers = [by_order[order] for order in sorted(by_order)]
        message: list[Any] = []
        if self.message is not None:
            order, text, attempt, at = self.message
            message = [_stored(order), text, attempt, "".join(map(str, at))]
        row = [layers, "" if self.slot is None else str(self.slot), message]
        return row if any(row) else None


def fitted(entry: dict[str, Any]) -> bytes:
    """The canonical bytes of a version 3 entry, without the fields that would make it too large."""
    if len(whole := canonical(entry)) <= LARGEST_ENTRY:
        return whole
    rest = dict(entry)
    rest.pop("reported_as", None)
    rest.pop("reruns", None)
    for field in (
        *_EXPENDABLE,
        *(("start", "created", "attempts") if entry["kind"] == "delta" else ()),
        "attempt_history",
    ):
        if len(canonical(rest)) <= LARGEST_ENTRY:
            break
        rest.pop(field, None)
    return canonical(rest)


def _stored(order: Order) -> list[Any]:
    return [order[0], order[1], str(order[2])]
