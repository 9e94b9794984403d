"""Finds the contracts that depend on the fields of a mapping that a change breaks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.contracts.glob import only_name
from finality.features.topics.interfaces.compatibility_rules import BREAK, UNCHECKED
from finality.features.topics.interfaces.impact import FieldProblem
from finality.features.topics.interfaces.mapping_reads import layers_of
from finality.sources.declared.schema import SourceDocument

_EVERY_JOB = ("spec", "topics", "each", "where", "types", "id", "kind", "phase")
_RUN_TIME = ("startedAt", "endedAt", "duration", "at")
_LATENCY = ("createdAt", "endedAt", "duration", "at")
_VARIABLES = {
    **{"phase": (), "fenced": ("holder", "lease"), "attempts": ("attempt",), "retries": ("attempt",)},
    **{"run_time_ms": _RUN_TIME, "latency_ms": _LATENCY, "runTime": _RUN_TIME, "latency": _LATENCY},
    **{name: (name,) for name in ("reason", "name", "word", "parts")},
}
_TERMS = {
    "expect": ("scheduledAt", "labels.trigger", "startedAt", "createdAt", "at"),
    "after": ("series", "scheduledAt", "startedAt"),
    "followedBy": ("series", "endedAt", "createdAt"),
    "relative": ("series",),
    "cascade": ("parent", "root"),
    "jobLease": ("holder", "lease"),
}
_CEL_NAME = re.compile(
    r"""(?<![.\w])(?P<box>labels|metrics)(?:\.(?P<member>\w+)|\[['"](?P<quoted>[^'"]*)['"]\])"""
    r"""|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|(?<![.\w])(?P<name>[A-Za-z_]\w*)\b(?!\s*\()"""
)


class Affected(NamedTuple):
    """A contract that a schema change would break. `term` is the part of the contract that needs the broken field."""

    contract: str
    term: str
    severity: str
    finding: FieldProblem


def affected_contracts(
    source: SourceDocument, findings: list[FieldProblem], contracts: Iterable[Contract]
) -> list[Affected]:
    """Return each contract that can select the Source's jobs and needs a field that a schema change breaks."""
    mapped = {use.field for layer in layers_of(source.spec) for use in layer.uses}
    found = []
    for contract in contracts:
        if contract.tenant != source.metadata.tenant or contract.source not in (None, "", source.metadata.name):
            continue
        spec = msgspec.json.decode(contract.document)["spec"]
        needs: dict[str, str] = {}
        for term, fields in _needs(spec):
            for field in fields:
                group, dot, _ = field.partition(".")
                needs.setdefault(field, term)
                if dot and field not in mapped:
                    needs.setdefault(f"{group}From", term)
        for one in findings:
            if one.field in needs and (not contract.kind or one.kinds & {"", contract.kind}):
                severity = BREAK if _selected_value(spec, one) in one.problem.values else one.problem.severity
                if severity in (BREAK, UNCHECKED):
                    found.append(Affected(contract.name, needs[one.field], severity, one))
    return found


def _selected_value(spec: dict[str, Any], finding: FieldProblem) -> Any:
    selector = spec.get("selector") or {}
    wanted = {f"labels.{name}": value for name, value in (selector.get("labels") or {}).items()}
    patterns = {"name": selector.get("job"), "series": selector.get("series")}
    names = {field: only_name(pattern or "") or pattern for field, pattern in patterns.items()}
    return (wanted | names).get(finding.field)


def _needs(spec: dict[str, Any]) -> Iterator[tuple[str, Iterable[str]]]:
    """Each term of a contract with the fields of a mapping that it needs."""
    selector, limits, alerts = (spec.get(name) or {} for name in ("selector", "limits", "alerts"))
    yield "targetState.phase", _EVERY_JOB
    yield from (
        (f"selector.{key}", (field,)) for key, field in (("job", "name"), ("series", "series")) if selector.get(key)
    )
    yield from ((f"selector.labels.{name}", (f"labels.{name}",)) for name in selector.get("labels") or ())
    for name in (spec.get("targetState") or {}).get("metrics") or ():
        yield f"targetState.metrics.{name}", (f"metrics.{name}",)
    yield from ((f"limits.{name}", _VARIABLES.get(name, ())) for name, value in limits.items() if value is not None)
    for predicate in spec.get("predicates") or ():
        yield f"predicates.{predicate['name']}", _of_cel(predicate["cel"])
    yield "stages", [f"conditions.{name}" for name in spec.get("stages") or ()]
    yield from ((f"relative.{name}", _VARIABLES.get(name, (name,))) for name in spec.get("relative") or ())
    yield from ((term, fields) for term, fields in _TERMS.items() if spec.get(term))
    for term in spec.get("followedBy") or ():
        yield "followedBy", [*_of_cel(term.get("when") or ""), *(f"labels.{n}" for n in term.get("sameLabels") or ())]
    if (spec.get("ordering") or {}).get("revisions") == "contiguous":
        yield "ordering.revisions", ("revision", "revisionEpoch")
    yield "alerts.groupBy", ("series",) if alerts.get("groupBy") == "series" else ()
    for route in alerts.get("routes") or ():
        yield "alerts.routes", [f"labels.{name}" for name in route.get("labels") or ()]


def _of_cel(source: str) -> Iterator[str]:
    for match in _CEL_NAME.finditer(source):
        if match["box"]:
            yield f"{match['box']}.{match['member'] or match['quoted']}"
        elif match["name"]:
            yield from _VARIABLES.get(match["name"], (f"metrics.{match['name']}",))
