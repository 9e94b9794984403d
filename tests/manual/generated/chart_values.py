"""The page of the Helm chart's values, built from the defaults and the comments in `values.yaml`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

import yaml

from manual.generated.markdown import escaped, page, table, wrapped
from support.tree import ROOT

CHART_PAGE = ROOT / "docs/reference/CHART-VALUES.md"
VALUES = ROOT / "deploy/helm/values.yaml"

_INTRODUCTION = """\
This page lists the values of the [Helm chart](../operate/HELM.md), with the defaults and the comments of
[`values.yaml`](../../deploy/helm/values.yaml)."""


class Value(NamedTuple):
    """A value or a group of values. A group has no default."""

    name: str
    default: str
    comment: str


def values(text: str) -> list[Value]:
    """The groups and values of a values file in their order, each with the comments directly above it."""
    return list(_members(yaml.compose(text), "", text))


def _members(group: yaml.MappingNode, prefix: str, text: str) -> Iterator[Value]:
    lines = text.splitlines()
    for key, node in group.value:
        name = prefix + key.value
        comment = _comment_above(lines, key.start_mark.line)
        if isinstance(node, yaml.MappingNode) and not node.flow_style:
            yield Value(name, "", comment)
            yield from _members(node, f"{name}.", text)
        elif node.end_mark.line > node.start_mark.line:
            yield Value(name, "see the file", comment)
        else:
            yield Value(name, f"`{text[node.start_mark.index : node.end_mark.index]}`", comment)


def _comment_above(lines: list[str], line_number: int) -> str:
    comments = []
    for line in map(str.strip, reversed(lines[:line_number])):
        if line and not line.startswith("#"):
            break
        comments.append(line.removeprefix("#"))
    return " ".join(" ".join(reversed(comments)).split())


def chart_page() -> str:
    rows = [
        (f"`{value.name}`", value.default, _with_links(escaped(value.comment)))
        for value in values(VALUES.read_text("utf-8"))
        if value.default or value.comment
    ]
    return page("# Chart values", wrapped(_INTRODUCTION), table(("Value", "Default", "Description"), rows))


def _with_links(text: str) -> str:
    """Turn the path of each page of the manual into a link."""
    return re.sub(r"docs/([\w/-]+\.md)", r"[\1](../\1)", text)
