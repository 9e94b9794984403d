"""Assembles the complete report page. Its content security policy forbids loading any resource."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Mapping
from hashlib import sha256
from importlib.resources import files
from typing import Any
from xml.etree.ElementTree import Element

from finality.features.drills.page.dora_section import regulation
from finality.features.drills.page.formatting import count, duration, plural, time_of
from finality.features.drills.page.recovery import recovery
from finality.features.drills.page.result_sections import clean_up, clusters, jobs, not_copied, settings
from finality.features.drills.page.throughput_charts import rates
from finality.features.drills.page.timeline import timeline
from finality.features.drills.page.verdict import goals, verdict
from finality.features.drills.page.verification_sections import annex, proof
from finality.formats.markup import Part, element, users, written

_PARTS = (goals, recovery, timeline, rates, not_copied, jobs, clusters, settings, clean_up, proof, regulation, annex)


def page_of(report: Mapping[str, Any]) -> str:
    """Render `report.html` for a report that conforms to `schemas/drill-report.json`."""
    body = element("body", element("main", _top(report), *[part(report) for part in _PARTS]))
    return written(element("html", _head(report), body, lang="en"))


def _head(report: Mapping[str, Any]) -> Element:
    style = files("finality.features.drills.page").joinpath("style.css").read_text("utf-8")
    known = b64encode(sha256(style.encode()).digest()).decode()
    policy = f"default-src 'none'; style-src 'sha256-{known}'; base-uri 'none'; form-action 'none'"
    return element(
        "head",
        element("meta", charset="utf-8"),
        element("meta", http_equiv="Content-Security-Policy", content=policy),
        element("meta", name="viewport", content="width=device-width, initial-scale=1"),
        element("meta", name="color-scheme", content="light dark"),
        element("title", f"Failover drill: {report['scenario']['title']}"),
        element("style", style),
    )


def _top(report: Mapping[str, Any]) -> Element:
    ground = report["ground"]
    load = report["load"]
    servers = "local servers started for the drill" if ground["servers"] == "stack" else "the configured clusters"
    killed = "its brokers too" if ground["killed"] == "brokers" else "Finality's services only"
    jobs = "real jobs" if ground["real"] else plural(load["jobs"], "job")
    rate = report["scenario"]["rate"]
    span = duration(report["ended"] - report["began"])
    facts: dict[str, Part] = {
        "Report": users(report["id"]),
        "Started": f"{time_of(report['began'])}, for {span}",
        "Ran on": "the production sites" if ground["real"] else f"{servers}; killing a site means {killed}",
        "Run by": users(ground["actor"]),
        "Load": f"{plural(load['records'], 'record')} of {jobs}" + (f", at {count(rate)} a second" if rate else ""),
        "Final active site": users(report["leads"]["site"]),
    }
    rows = [element("div", element("dt", name), element("dd", fact)) for name, fact in facts.items()]
    title = element("h1", "Failover drill: ", users(report["scenario"]["title"]))
    return element("header", title, verdict(report), element("dl", *rows, kind="facts"))
