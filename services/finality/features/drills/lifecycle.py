"""Runs a whole drill: provides the servers and the namespace, runs the scenario, cleans up and writes the report."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from finality.core.errors import FinalityError, UsageError
from finality.core.plurals import counted
from finality.features.drills.identity import identity_of
from finality.features.drills.journal import Journal
from finality.features.drills.namespace_isolation import Around, new_namespace, remove_dead, remove_drill, remove_votes
from finality.features.drills.report import KEY, new_folder, report_of, signing_key, write_report
from finality.features.drills.run import Drill, Seen
from finality.features.drills.scenario import ScenarioFile, read_scenario
from finality.features.drills.servers import DrillServers, clusters
from finality.features.drills.stack_servers import local_stack
from finality.settings import Context

Tell = Callable[[str], None]


def conduct(
    scenario: str,
    real: Context | None,
    first: str,
    out: Path,
    key: Path | None,
    tell: Tell,
    show: Callable[[int, str], None],
    rate: int | None = None,
) -> tuple[dict[str, Any], Path]:
    """Run a drill, and return its report and the report's folder.

    `real` is the configuration whose clusters to use, or None for a local stack. `rate` replaces the scenario's.
    Raises `UsageError` for an unusable scenario or clusters, and `DependencyError` if a server is unreachable or the
    report cannot be written.
    """
    told = read_scenario(scenario, rate)
    private, public = signing_key(key or KEY)
    with new_folder(out, told.name) as folder:
        with _ground(told, real, first, out / "runs", tell) as ground:
            document = _drill(told, ground, real, folder, tell, show, public)
        write_report(folder, document, private)
    return document, folder


def _drill(
    told: ScenarioFile,
    ground: DrillServers,
    real: Context | None,
    folder: Path,
    tell: Tell,
    show: Callable[[int, str], None],
    key: str,
) -> dict[str, Any]:
    """Run the drill on the given servers, and return the report. `key` is the public signing key."""
    (folder / "raw").mkdir(parents=True)
    journal = Journal(folder / "raw" / "journal.ndjson", tell)
    journal.note("begin")
    drill = Drill(ground, told, folder, journal, lambda seen: show(seen.sent, _told(seen)))
    around = {site: Around(real, site) for site in real.sites} if real is not None else {}
    for site, one in around.items():
        journal.note("around", when="before", site=site, seen=one.look())
    identity = identity_of(ground.place.context)
    trouble = drill.run()
    _clean(ground, real, journal)
    for site, one in around.items():
        journal.note("around", when="after", site=site, seen=_looked(one))
    journal.end(trouble)
    tell("computing the results from the raw records")
    stated = {
        "servers": ground.servers,
        "namespace": ground.place.context.namespace,
        "real": False,
        "killed": ground.killed,
        **identity,
    }
    return report_of(folder, told, stated, journal.rows, drill.truth, key)


def _looked(around: Around) -> dict[str, Any]:
    """Observe the real namespace. If it is unreachable, its state is unknown and does not count as unchanged."""
    try:
        return around.look()
    except FinalityError as error:
        return {"not seen": str(error)}


def _told(seen: Seen) -> str:
    return f"{seen.sent:,} events sent" + (f", {counted(seen.left, 'job', grouped=True)} to go" if seen.left else "")


def _ground(
    told: ScenarioFile, real: Context | None, first: str, runs: Path, tell: Tell
) -> AbstractContextManager[DrillServers]:
    if real is None:
        if first:
            raise UsageError("--first cannot be used with --stack, where the first site is always 'primary'")
        return local_stack(runs, f"drill-{datetime.now(UTC):%H%M%S%f}", told.scenario, tell)
    for namespace in remove_dead(real, runs):
        tell(f"removed the namespace {namespace}, left over from a drill that was killed")
    if first:
        real.site(first)  # Raises an error for an unknown site.
    return clusters(runs, new_namespace(real), told.scenario, real, first or next(iter(real.sites)))


def _clean(ground: DrillServers, real: Context | None, journal: Journal) -> None:
    """Remove the drill's topics and Redis keys, and record what remains.

    A local stack is removed as a whole instead.
    """
    if real is None:
        return
    context = ground.place.context
    left = {site: remove_votes(context, site) for site in context.sites}
    for site, names in remove_drill(context).items():
        journal.note("left", site=site, names=[*names, *left[site]])
