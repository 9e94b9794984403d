"""Everything that a user can configure or do is either used in CI's days and stories, or left out for a reason."""

import json
import re
from typing import get_args, get_type_hints

import pytest

from finality.core.event import PHASES
from finality.options import ReceiverOptions
from promises import left_out
from promises.stories.player import STEPS
from support.tree import ROOT


@pytest.fixture(scope="module")
def used(days, stories, regressions):
    """What the company really did. A step that was drawn but did not apply does not count."""
    results = [result["used"] for result in (*days, *stories, *regressions)]
    return {name: {item for result in results for item in result[name]} for name in results[0]}


def contract_fields():
    schema = json.loads((ROOT / "schemas" / "contract.schema.json").read_text("utf-8"))

    def below(node, prefix):
        if "$ref" in node:
            node = schema["$defs"][node["$ref"].rpartition("/")[2]]
        for name, child in node.get("properties", {}).items():
            yield prefix + name
            yield from below(child, f"{prefix}{name}.")
        for child in (*node.get("anyOf", ()), *node.get("oneOf", ()), node.get("items")):
            yield from below(child, prefix) if child else ()
        if isinstance(values := node.get("additionalProperties"), dict):
            yield from below(values, f"{prefix}*.")

    return set(below(schema, ""))


def write_operations():
    """A route for readers changes nothing, whatever its method is."""
    paths = json.loads((ROOT / "schemas" / "openapi.json").read_text("utf-8"))["paths"]
    routes = [(method.upper(), path, route) for path, methods in paths.items() for method, route in methods.items()]
    writes = [
        (method, path) for method, path, route in routes if "Requires the reader role" not in route["description"]
    ]
    return {f"{method} {path}" for method, path in writes if method not in ("GET", "HEAD")}


def gaps(offered, used, reasons, separator=""):
    """What is neither used nor listed, and what is listed although it is used or does not exist."""

    def is_used(name):
        pattern = re.sub(r"\\\{key\\\}|\\\*", ".+", re.escape(name))
        return any(re.fullmatch(re.sub(r"\\\{\w+\\\}", "[^/]+", pattern), one) for one in used)

    def is_listed(name):
        return name in reasons or any(separator and name.startswith(listed + separator) for listed in reasons)

    assert all(reason.endswith(".") for reason in reasons.values())
    missing = [name for name in sorted(offered) if not is_used(name) and not is_listed(name)]
    return missing, [name for name in reasons if name not in offered or is_used(name)]


def test_every_field_of_a_contract_is_used_or_left_out(used):
    assert "spec.relative.*.atMost" in contract_fields()
    assert gaps(contract_fields(), used["fields"], left_out.FIELDS, ".") == ([], [])


def test_every_phase_is_used_or_left_out(used):
    assert gaps(PHASES, used["phases"], left_out.PHASES) == ([], [])


def test_every_write_operation_is_used_or_left_out(used):
    assert gaps(write_operations(), used["requests"], left_out.OPERATIONS) == ([], [])


def test_every_kind_of_receiver_is_used_or_left_out(used):
    kinds = get_args(get_type_hints(ReceiverOptions)["kind"])
    assert gaps(kinds, used["receivers"], left_out.RECEIVERS) == ([], [])


def test_every_kind_of_step_applies_in_some_story(used):
    assert gaps(STEPS, used["steps"], {}) == ([], [])


def test_a_new_name_and_an_outdated_reason_are_both_noticed():
    offered = {"spec.new", "spec.agent", "spec.agent.cores", "POST /jobs/{key}/close", "spec.used"}
    reasons = {"spec.agent": "A reason.", "spec.used": "A reason.", "spec.gone": "A reason."}
    assert gaps(offered, {"spec.used", "POST /jobs/a/b/close"}, reasons, ".") == (
        ["spec.new"],
        ["spec.used", "spec.gone"],
    )
