"""Every feature that a user can configure or call is used in CI's days and stories, or excluded with a reason."""

import json
import re
from typing import get_args, get_type_hints

import pytest

from finality.core.event import PHASES
from finality.options import ReceiverOptions
from promises import coverage_exclusions
from promises.fixed_cases import REGRESSION_DAYS, SAVED_STORIES, SEEDS
from promises.run import stories_of
from promises.stories.player import STEPS
from support.tree import ROOT

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def used(player):
    """The features that the company used. A step that was generated but did not apply does not count."""
    stories = [story.seed for seed in SEEDS for story in stories_of(seed)]
    results = [player(case)["used"] for case in (*SEEDS, *stories, *REGRESSION_DAYS, *SAVED_STORIES)]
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
    """Return the API's write operations. A route that requires only the reader role is not one, whatever its method."""
    paths = json.loads((ROOT / "schemas" / "openapi.json").read_text("utf-8"))["paths"]
    routes = [(method.upper(), path, route) for path, methods in paths.items() for method, route in methods.items()]
    writes = [
        (method, path) for method, path, route in routes if "Requires the reader role" not in route["description"]
    ]
    return {f"{method} {path}" for method, path in writes if method not in ("GET", "HEAD")}


def coverage_gaps(offered, used, reasons, separator=""):
    """Return the names that are neither used nor excluded, and the exclusions that are used or do not exist."""

    def is_used(name):
        pattern = re.sub(r"\\\{key\\\}|\\\*", ".+", re.escape(name))
        return any(re.fullmatch(re.sub(r"\\\{\w+\\\}", "[^/]+", pattern), one) for one in used)

    def is_listed(name):
        return name in reasons or any(separator and name.startswith(listed + separator) for listed in reasons)

    assert all(reason.endswith(".") for reason in reasons.values())
    missing = [name for name in sorted(offered) if not is_used(name) and not is_listed(name)]
    return missing, [name for name in reasons if name not in offered or is_used(name)]


def test_every_contract_field_is_used_or_excluded(used):
    assert "spec.relative.*.atMost" in contract_fields()
    assert coverage_gaps(contract_fields(), used["fields"], coverage_exclusions.FIELDS, ".") == ([], [])


def test_every_phase_is_used_or_excluded(used):
    assert coverage_gaps(PHASES, used["phases"], coverage_exclusions.PHASES) == ([], [])


def test_every_write_operation_is_used_or_excluded(used):
    assert coverage_gaps(write_operations(), used["requests"], coverage_exclusions.OPERATIONS) == ([], [])


def test_every_receiver_kind_is_used_or_excluded(used):
    kinds = get_args(get_type_hints(ReceiverOptions)["kind"])
    assert coverage_gaps(kinds, used["receivers"], coverage_exclusions.RECEIVERS) == ([], [])


def test_every_step_kind_is_played(used):
    assert coverage_gaps(STEPS, used["steps"], {}) == ([], [])


def test_unused_names_and_stale_exclusions_are_detected():
    offered = {"spec.new", "spec.agent", "spec.agent.cores", "POST /jobs/{key}/close", "spec.used"}
    reasons = {"spec.agent": "A reason.", "spec.used": "A reason.", "spec.gone": "A reason."}
    assert coverage_gaps(offered, {"spec.used", "POST /jobs/a/b/close"}, reasons, ".") == (
        ["spec.new"],
        ["spec.used", "spec.gone"],
    )
