"""A suggested contract while it is being revised, and its YAML text."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass, field
from typing import Any

from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.document import API_VERSION, BUILT_IN, KIND
from finality.core.contracts.read_yaml import load_contract
from finality.features.contracts.admission import faults_alone
from finality.features.contracts.sentences import Sentences, sentences_of
from finality.features.contracts.spark_warning import HIDDEN_SPARK_FAILURE


def _by_path(fault: Fault) -> str:
    advice = f"; {fault.suggestion}" if fault.suggestion else ""
    return f"its contract would not be valid: {fault.path} {fault.reason}{advice}"


@dataclass(eq=False)
class Draft:
    """A contract under construction.

    - `remarks`: sentences for the reader.
    - `starts`: when each scheduled run was due and when it started, in seconds.
    - `given`: the fields of `spec` that the user chose.
    - `has_starts`: the job reports its starts.
    - `hidden_failure`: a sentence if the job may report a failure as a success.
    - `rests_on_spark`: its successes are based only on Spark's `COMPLETE`.
    """

    tenant: str
    name: str
    series: str
    spec: dict[str, Any]
    remarks: list[str] = field(default_factory=list)
    starts: list[tuple[float, float]] = field(default_factory=list)
    given: set[str] = field(default_factory=set)
    has_starts: bool = True
    hidden_failure: str = ""
    rests_on_spark: bool = False

    def remark(self, sentence: str) -> None:
        """Add a remark unless it is already there.

        Unprintable characters are replaced, so it stays one YAML comment.
        """
        sentence = "".join(char if char.isprintable() or char == "\t" else "?" for char in sentence)
        if sentence not in self.remarks:
            self.remarks.append(sentence)

    def sentences(self) -> Sentences:
        """Describe the contract's terms, and what it would overlook. Both lists are empty if it is invalid."""
        contract = self.load()
        if isinstance(contract, str):
            return Sentences([], [])
        hidden_failure = HIDDEN_SPARK_FAILURE if self.rests_on_spark else self.hidden_failure
        return sentences_of(contract, self.has_starts, hidden_failure)

    def text(self, *first: str) -> str:
        """Return the YAML document, preceded by comments: `first`, the remarks, and the contract's sentences."""
        sentences = self.sentences()
        comments = (*first, *self.remarks, *sentences.notices, *sentences.blind_spots)
        return "".join(f"# {comment}\n" for comment in comments) + self.document()

    def load(self, describe: Callable[[Fault], str] = _by_path) -> Contract | str:
        """The contract, or the description of its first error."""
        contract, faults = load_contract(self.document(), self.name)
        errors = [fault for fault in (*faults, *(faults_alone(contract) if contract else ())) if not fault.warning]
        return describe(errors[0]) if contract is None or errors else contract

    def document(self) -> str:
        """The YAML without comments."""
        metadata = {"name": self.name} | ({} if self.tenant == "default" else {"tenant": self.tenant})
        return f"apiVersion: {API_VERSION}\nkind: {KIND}\n" + "".join(_yaml({"metadata": metadata, "spec": self.spec}))


def free_name(tenant: str, series: str, taken: Container[tuple[str, str]]) -> str:
    """A valid contract name that resembles the series, and that the tenant does not use yet."""
    letters = unicodedata.normalize("NFKD", series).encode("ascii", "ignore").decode().lower()
    stem = re.sub(r"[^a-z0-9]+", "-", letters).strip("-")[:57].rstrip("-") or "series"
    name = stem
    number = 1
    while name == BUILT_IN or (tenant, name) in taken:
        number += 1
        name = f"{stem}-{number}"
    return name


def _yaml(tree: dict[str, Any], indent: str = "") -> Iterator[str]:
    """Yield the YAML lines of a tree, without empty mappings and lists."""
    for key, value in tree.items():
        name = key if indent != "      " else _flow(key)  # Only the names of metrics are this deep.
        if isinstance(value, dict):
            if inner := list(_yaml(value, indent + "  ")):
                yield from (f"{indent}{name}:\n", *inner)
        elif isinstance(value, list) and all(isinstance(item, dict) for item in value):
            if value:
                yield from (f"{indent}{name}:\n", *(f"{indent}  - {_flow(item)}\n" for item in value))
        else:
            yield f"{indent}{name}: {_flow(value)}\n"


def _flow(value: str | list[str] | dict[str, str]) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(_flow, value))}]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {_flow(item)}" for key, item in value.items()) + "}"
    escaped = value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
    return '"' + "".join(char if char.isprintable() else f"\\U{ord(char):08x}" for char in escaped) + '"'
