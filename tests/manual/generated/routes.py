"""The page of HTTP routes, built from the OpenAPI document."""

from __future__ import annotations

import json
import re
from typing import Any

from manual.generated.markdown import escaped, page, paragraphs, table, wrapped
from support.tree import ROOT

ROUTES_PAGE = ROOT / "docs/reference/ROUTES.md"
OPENAPI = ROOT / "schemas/openapi.json"

_OPERATIONS = "/api/v1/operations"
_ROLE = re.compile(r" ?Requires the (\w+) role\.")
_FOLD_VERSION = re.compile(r", from fold version \d on")  # The manual describes only the current one.
_INTRODUCTION = """\
This page lists every route of the [HTTP API](API.md). [The OpenAPI document](../../schemas/openapi.json) also has the
fields of requests and responses, and a running API serves it at `/api/v1/openapi.json`.
[API authentication](../operate/API-ACCESS.md#roles) says what each role may do."""
_OPERATIONS_INTRODUCTION = f"""\
These [operations](API.md#operations) serve the command line. Each is a `POST` below `{_OPERATIONS}`."""


def routes_page() -> str:
    routes = []
    operations = []
    for path, methods in json.loads(OPENAPI.read_text("utf-8"))["paths"].items():
        for method, route in methods.items():
            if path.startswith(_OPERATIONS):
                role = _ROLE.search(route["description"])
                operations.append((f"`{path.removeprefix(_OPERATIONS)}`", route["summary"], role[1] if role else ""))
            else:
                routes.append((f"`{method.upper()} {path}`", _description(route)))
    return page(
        "# HTTP routes",
        wrapped(_INTRODUCTION),
        table(("Route", "Description"), routes),
        "## Operations",
        wrapped(_OPERATIONS_INTRODUCTION),
        table(("Operation", "Purpose", "Role"), operations),
    )


def _description(route: dict[str, Any]) -> str:
    """The description and the query parameters. That of a route for events only adds to its summary."""
    sentences = paragraphs(_FOLD_VERSION.sub("", route["description"]))
    if "events" in route.get("tags", ()):
        sentences.insert(0, f"{route['summary']}.")
    names = [f"`{one['name']}`" for one in route.get("parameters", ()) if one["in"] == "query"]
    if names:
        sentences.append(f"Query: {', '.join(names)}.")
    return escaped(" ".join(sentences))
