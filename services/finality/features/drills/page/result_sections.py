"""Renders the report's sections on unreplicated data, job outcomes, clusters, settings and clean-up."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from xml.etree.ElementTree import Element

from finality.features.drills.page.formatting import UNKNOWN, count, duration, plural
from finality.features.drills.page.recovery import takeover_name
from finality.formats.markup import Part, element, items, section, table, users


def not_copied(report: Mapping[str, Any]) -> Element:
    """Render the section on records that were not replicated, and whether they were recovered."""
    lost = report["lost"]
    if lost is None:
        said = "It is unknown whether all of these records were recovered."
    elif lost:
        said = f"Lost: {plural(lost, 'record')} from the sources never reached the final active site."
    else:
        behind = any(row["missed"] or row["unread"] for row in report["takeovers"])
        again = "All unreplicated records were recovered. " if behind else ""
        records = plural(report["load"]["records"], "record")
        said = f"Nothing was lost. {again}The final active site has read all {records} from the sources."
    rows: list[list[Part]] = [
        [
            element("span", *takeover_name(number, row)),
            count(row["stranded"]),
            duration(row["stranded_ms"]),
            count(row["missed"]),
            count(row["unread"]),
        ]
        for number, row in enumerate(report["takeovers"], 1)
    ]
    heads = ["Takeover", "#Records only at the old site", "#Time span", "#Read but not replicated", "#Not read yet"]
    caption = "Recovery point: the data that only the old site had when the new site took over"
    note = "Unread records count only in a failover. After a switchover, the new site reads them from the old one."
    shown = [table(caption, heads, rows), element("p", note, kind="note")] if rows else []
    return section("copied", "Unreplicated data", element("p", element("strong", said)), *shown)


def jobs(report: Mapping[str, Any]) -> Element:
    """Render the section that compares job outcomes with the expected ones."""
    wrong = report["wrong"]
    doubled = report["doubled"]
    all_jobs = plural(report["load"]["jobs"], "job")
    if report["ground"]["real"]:
        said = "The drill used real jobs, so their expected outcomes are not known."
    elif wrong is None:
        said = f"It is unknown whether the {all_jobs} had the expected outcome."
    elif wrong:
        said = f"{plural(wrong, 'job')} of {count(report['load']['jobs'])} had an unexpected outcome."
    else:
        said = f"Each of the {all_jobs} had the expected outcome."
    if doubled is None:
        twice = "It is unknown whether any job has two outcomes."
    else:
        twice = f"{plural(doubled, 'job')} got an outcome twice." if doubled else "No job got an outcome twice."
    rows: list[list[Part]] = [
        [users(row["job"]), users(row["wanted"] or "still open"), users(row["found"] or "still open")]
        for row in report["wrong_jobs"]
    ]
    caption = "Jobs with an unexpected outcome"
    if wrong and wrong > len(rows):
        caption += f": the first {len(rows)} of {count(wrong)}"
    shown = [table(caption, ["Job", "Expected", "Found"], rows, "rows jobs")] if rows else []
    return section("jobs", "Job outcomes", element("p", element("strong", said), f" {twice}"), *shown)


def clusters(report: Mapping[str, Any]) -> Element:
    """Render the section that names the servers on which the drill ran."""
    ground = report["ground"]
    rows: list[list[Part]] = [
        [users(row["site"]), users(row["kafka"]), users(row["cluster_id"] or UNKNOWN), users(", ".join(row["redis"]))]
        for row in ground["clusters"]
    ]
    heads = ["Site", "Kafka", "Kafka cluster ID", "Redis"]
    shown = [table("The servers on which the drill ran", heads, rows, "rows settings")]
    shown += [element("p", "The witness was ", users(address), ".") for address in ground["witness"]]
    return section("clusters", "Clusters", *shown)


def settings(report: Mapping[str, Any]) -> Element:
    """Settings that differ between the sites."""
    if not report["settings"]:
        said = "The drill found no broker or topic setting that differs between the sites."
        return section("settings", "Differences between the sites", element("p", said))
    sites = sorted({site for row in report["settings"] for site in row["values"]})
    rows: list[list[Part]] = [
        [users(row["name"]), *[users(row["values"][site]) if site in row["values"] else "not set" for site in sites]]
        for row in report["settings"]
    ]
    caption = "Broker and topic settings that differ between the sites"
    return section(
        "settings", "Differences between the sites", table(caption, ["Setting", *sites], rows, "rows settings")
    )


def clean_up(report: Mapping[str, Any]) -> Element:
    """Render the section on leftover resources, and on changes outside the drill's namespace."""
    real = report["ground"]["real"]
    space = users(report["ground"]["namespace"])
    if real:
        where: list[Part] = [
            "The drill ran in the production namespace ",
            space,
            ", with the services that were already running. ",
        ]
        alone = "Its topics are the same before and after."
    else:
        where = ["The drill ran in the namespace ", space, ", which was created for it. "]
        alone = "The production namespace was not affected: nothing outside the drill's own namespace changed."
    changed = "Topics were created or deleted" if real else "Something outside of that namespace changed"
    touched = f"{changed} while the drill ran."
    left = "Some of the drill's resources could not be removed."
    outside: list[Part] = [element("strong", alone)] if report["untouched"] else _see(touched, "around")
    own: list[Part] = [element("strong", "All of the drill's resources were removed.")]
    rows = [element("span", *where, *outside), element("span", *(own if report["clean"] else _see(left, "left")))]
    return section("clean-up", "Clean-up", items(rows))


def _see(said: str, line: str) -> list[Part]:
    """Describe a failure, and refer to the journal lines that have the details."""
    return [element("strong", said), " See the lines ", element("code", line), " in raw/journal.ndjson."]
