"""Renders the section on which DORA testing requirements the report covers, and which it does not.

It paraphrases Articles 11(6) and 12 of Regulation (EU) 2022/2554 on digital operational resilience for the financial
sector. Only an auditor can decide whether a test satisfies them.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element

from finality.formats.markup import element, section


class Row(NamedTuple):
    """One provision of the EU Digital Operational Resilience Act (DORA).

    `here` says what the report covers, `sections` where it does so, and `missing` what it does not cover.
    """

    article: str
    asks: str
    here: str
    sections: tuple[str, ...]
    missing: str


_ROWS = [
    Row(
        "Article 11(6): tests of continuity and recovery plans",
        "Test the plans at least once a year and after substantive changes to systems behind critical or important "
        "functions. All but microenterprises include switchovers to redundant facilities, and cyber-attacks.",
        "One test of Finality: its date, its clusters, who ran it, the injected faults, the goals and the results.",
        ("goals", "timeline", "recovery"),
        "Other systems and functions, cyber-attacks, the crisis communication plans, whether tests are frequent "
        "enough, and the review of the plans in the light of the results.",
    ),
    Row(
        "Article 12(2): tests of restoration and recovery",
        "Test backup, restoration and recovery procedures periodically. Starting backup systems must not put the "
        "security of systems or the availability, authenticity, integrity or confidentiality of data at risk.",
        "The recovery at the other site, the comparison of its data, and whether anything else was changed.",
        ("recovery", "copied", "clean-up"),
        "Restoration from backups, confidentiality, and the security of the systems.",
    ),
    Row(
        "Article 12(3) to (5): segregated systems, redundant capacity, secondary sites",
        "Restore backups on systems that are physically and logically apart from their source. All but "
        "microenterprises keep enough redundant capacity; central securities depositories keep a secondary site.",
        "The load that the other site took over, and settings in which the sites differ.",
        ("rates", "settings"),
        "Where the sites are, how they are separated, who works there, and whether the load was that of a busy day.",
    ),
    Row(
        "Article 12(6): objectives for recovery time and recovery point",
        "Set them for each function, by how critical or important it is and by the effect on the market.",
        "The recovery time and the amount of unreplicated data, compared with the goals of this drill.",
        ("goals", "recovery", "copied"),
        "How the objectives were chosen, and recovery times of systems upstream or downstream of Finality.",
    ),
    Row(
        "Article 12(7): checks and reconciliation after recovery",
        "Check, several times if need be and by reconciliation, that data kept the highest integrity and is consistent "
        "between systems.",
        "The comparison of every source record and job with the expected result, and of both sites' logs with each "
        "other and with a second computation.",
        ("copied", "jobs", "annex"),
        "Data in other systems, and data recovered from external parties.",
    ),
]
_NAMES = {
    "goals": "Goals",
    "timeline": "Timeline",
    "recovery": "Recovery time",
    "copied": "Unreplicated data",
    "clean-up": "Clean-up",
    "rates": "Events and certified entries",
    "settings": "Differences between the sites",
    "jobs": "Job outcomes",
    "annex": "Evidence",
}


def regulation(report: Mapping[str, Any]) -> Element:
    """Render the limits of this drill as evidence, and then each provision with what is and is not covered."""
    text = (
        "Regulation (EU) 2022/2554 (DORA) asks financial entities for tests of their continuity plans. This drill can "
        "be one piece of evidence. Whether it is enough is for the entity and its auditor to judge."
    )
    shown = [element("p", text)]
    limits = _limits(report)
    if limits:
        rows = [element("li", limit) for limit in limits]
        shown += [element("p", element("strong", "Limits of this drill as evidence:")), element("ul", *rows)]
    for row in _ROWS:
        links = element("span")
        for number, name in enumerate(row.sections):
            links.append(element("a", _NAMES[name], href=f"#{name}"))
            links[-1].tail = ", " if number < len(row.sections) - 1 else "."
        rows = [element("dt", "Requirement"), element("dd", row.asks)]
        rows += [element("dt", "Covered by this report"), element("dd", row.here, " See ", links)]
        rows += [element("dt", "Not covered"), element("dd", row.missing)]
        shown.append(element("div", element("h3", row.article), element("dl", *rows), kind="article"))
    return section("regulation", "What this report covers for DORA", *shown)


def _limits(report: Mapping[str, Any]) -> list[str]:
    ground = report["ground"]
    said = {
        "The drill was aborted, so it is not a completed test.": report["verdict"] == "broken",
        "The drill missed goals. The required follow-up is not part of this report.": report["verdict"] == "missed",
        "No takeover happened, so none was tested.": not report["takeovers"],
        "It ran on local servers started for the drill, not on the production clusters.": ground["servers"] == "stack",
        "A killed site lost only Finality's services; its brokers kept running.": ground["killed"] == "services"
        and not ground["real"],
        "Both sites were running throughout, so it shows a planned switchover, not the loss of a site.": ground["real"],
        "It ran in its own namespace with synthetic load, not on real jobs.": not ground["real"],
    }
    return [text for text, holds in said.items() if holds]
