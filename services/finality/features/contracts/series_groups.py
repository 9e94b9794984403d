"""Finds the series of a site's stored runs without keeping the runs, so that each series can be read on its own."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

from finality.features.contracts.limit_inference import quantile
from finality.features.contracts.series_draft import successful
from finality.features.contracts.stored_runs import is_placeholder
from finality.index.runs import StoredRun

Group = tuple[str, str, str]  # the tenant, the name, and the selector's field: "series" or "job"
Series = tuple[str, str]  # the tenant and the name


def group_of(run: StoredRun) -> Group | None:
    """Return the group for which a run can get a contract, or None."""
    if not run.group or is_placeholder(run):
        return None
    return run.tenant, run.group, "series" if run.series else "job"


@dataclass
class GroupSize:
    """The number of runs in a group, and how many of them have succeeded."""

    runs: int = 0
    successes: int = 0


@dataclass
class SeriesGroups:
    """What a suggestion must know about all runs before it reads those of one series.

    `unnamed` counts the runs without a name or a series. `last_ns` is the latest time that any run has reported.
    """

    sizes: defaultdict[Group, GroupSize] = field(default_factory=lambda: defaultdict(GroupSize))
    unnamed: int = 0
    last_ns: int = 0
    _starts_s: list[float] = field(default_factory=list)
    _job_names: set[tuple[Series, str]] = field(default_factory=set)

    def add(self, run: StoredRun) -> None:
        """Count a run."""
        series = (run.tenant, run.group)
        self.unnamed += not run.group and not run.is_rerun
        if (group := group_of(run)) is not None:
            self.sizes[group].runs += 1
            self.sizes[group].successes += len(successful([run]))
            self._starts_s.append(run.began / 1e9)
        if run.is_rerun or is_placeholder(run):
            return
        self.last_ns = max(self.last_ns, *(int(time or 0) for time in (run.created, run.start, run.end)))
        if run.series and run.name != run.group:
            self._job_names.add((series, run.name))

    @property
    def end_s(self) -> float:
        """When the history ends. A few wrong dates must not make every series look stopped."""
        return quantile(sorted(self._starts_s or [0]), 0.99)

    def related(self) -> dict[Series, list[Series]]:
        """Return, for each series that has any, all series whose runs must be evaluated together with its own.

        A contract for a job's name also selects the runs of other series that have this name.
        """
        joined: dict[Series, list[Series]] = {}
        for series, name in sorted(self._job_names):
            named = (series[0], name)
            if (*named, "job") in self.sizes:
                small, large = sorted((joined.setdefault(one, [one]) for one in (series, named)), key=len)
                if small is not large:
                    large += small
                    joined |= dict.fromkeys(small, large)
        return joined
