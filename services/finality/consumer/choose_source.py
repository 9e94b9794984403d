"""Decides at which site a consumer reads one partition, from the last record that each site has published.

The highest epoch identifies the history that counts. Among the sites that have reached it, the header `fn-standby`
tells the standby from the active site.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Literal, NamedTuple

from finality.consumer.output_partition import Label
from finality.consumer.position import Takeover
from finality.consumer.site_watch import UNWRITTEN, SiteState

ReadAt = Literal["standby", "standby-only", "active"]
_GRACE_S = 5.0  # After a switchover, the former active site needs a moment to publish as a standby.
NOTICE_S = 3.0  # A shorter wait is normal, because each site is checked once a second.


class Source(NamedTuple):
    """A topic to read, up to the first record of an epoch after `last_epoch`. A change of any field restarts that.

    A failover could withdraw the records from the epoch `withdrawable_from` on, unless that is None.
    """

    site: str
    topic: str
    resets: int
    last_epoch: int
    withdrawable_from: int | None = None


class Choice(NamedTuple):
    """The topic to read, if any, and what the user should know about this choice, or "".

    `active` is the site that is active in the latest epoch, or "" if none is known.
    """

    source: Source | None = None
    warning: str = ""
    active: str = ""


class _Debt(NamedTuple):
    """A record that the active site had published at `since_s`, and that no standby has published yet."""

    label: Label
    since_s: float


class SourceChooser:
    """Chooses the source of one partition, and measures for how long its standby has been behind.

    `has_takeover` searches a topic of a site for the filler of a takeover.
    """

    def __init__(
        self,
        partition: int,
        read_at: ReadAt,
        standby_timeout_s: float,
        has_takeover: Callable[[str, str, Takeover], bool],
    ) -> None:
        self._has_takeover = has_takeover
        self._is_real: dict[Takeover, bool] = {}
        self._partition = partition
        self._read_at = read_at
        self._standby_timeout_s = standby_timeout_s
        self._known_standbys: dict[int, str] = {}  # by epoch
        self._debt: _Debt | None = None
        self._is_catching_up = False
        self._active_index = 0  # at the previous choice

    def choose(self, sites: Mapping[str, SiteState], own_epoch: int, now_s: float) -> Choice:
        """Choose among the sites. `own_epoch` is that of the consumer's position."""
        tails = {name: site.tails[self._partition] for name, site in sites.items() if self._partition in site.tails}
        epoch = max([own_epoch, *(tail.epoch for tail in tails.values())])
        tails = {name: tail for name, tail in tails.items() if tail.epoch == epoch}
        active = max((name for name in tails if not tails[name].is_standby), key=lambda n: tails[n].number, default="")
        standbys = [name for name, tail in tails.items() if self._follows(tail, active, sites)]
        readable = {name for name, tail in tails.items() if sites[name].is_reachable and tail != UNWRITTEN}
        standby = next((name for name in standbys if name in readable), next(iter(standbys), ""))

        def source(name: str, last_epoch: int = epoch, withdrawable_from: int | None = None) -> Source:
            return Source(name, sites[name].topics[0], sites[name].resets, last_epoch, withdrawable_from)

        if active in readable and self._read_at == "active":
            return Choice(source(active, epoch, epoch), "", active)
        has_other_site = any(site.is_reachable for name, site in sites.items() if name != active)
        if standby and tails[standby] != UNWRITTEN:
            self._known_standbys = {epoch: standby}
        expected = standby or self._known_standbys.get(epoch, "")  # One that is being rebuilt is in an earlier epoch.
        patience_s = self._standby_timeout_s if expected else _GRACE_S * has_other_site
        copied = tails[standby].number if standby in readable else 0
        waited_s = self._waited_s(tails.get(active), copied, patience_s, now_s)
        reason = f"the standby {expected} is behind" if expected else "no standby is known"
        if waited_s is not None and expected and not sites[expected].is_reachable:
            waited_s = max(waited_s, now_s - sites[expected].answered_at_s)
            reason = f"the standby {expected} cannot be read"
        if waited_s is not None and waited_s >= patience_s and active in readable and self._read_at == "standby":
            warning = f"reading at the active site {active}, because {reason}; a failover could withdraw these entries"
            return Choice(source(active, epoch, epoch), warning if len(sites) > 1 else "", active)
        is_waiting = waited_s is not None and waited_s >= min(patience_s, NOTICE_S)
        warning = f"waiting for a standby to publish the latest entries, because {reason}" if is_waiting else ""
        if standby in readable:
            return Choice(source(standby), warning, active)
        if active in readable:  # The entries of earlier epochs have reached two sites.
            return Choice(source(active, epoch - 1), warning, active)
        if len(sites) == 1 and readable and self._read_at != "standby-only":
            return Choice(source(min(readable), epoch, 0))  # It has handed over, and perhaps by force.
        if tails or not own_epoch:
            return Choice(None, "", active)
        return Choice(None, f"waiting for a site that has reached epoch {epoch}, in which the consumer last read")

    def _follows(self, tail: Label, active: str, sites: Mapping[str, SiteState]) -> bool:
        """Whether a site's last record shows that it replicates the active site's history.

        A site that has lost its role in a failover may end with a takeover filler of its own, after withdrawn entries.
        """
        if not tail.is_standby or tail.takeover is None:
            return tail.is_standby
        if tail.takeover not in self._is_real and active and sites[active].is_reachable:
            self._is_real[tail.takeover] = self._has_takeover(active, sites[active].topics[0], tail.takeover)
        return self._is_real.get(tail.takeover, False)

    def _waited_s(self, active: Label | None, copied: int, patience_s: float, now_s: float) -> float | None:
        """Return how long the consumer has waited for a standby that has the index `copied`, or None if it is level.

        A standby that is working off a backlog stays overdue until it has published a record in time. The consumer
        would otherwise return to it too early, and wait again.
        """
        debt = self._debt
        if debt and (active is None or debt.label.epoch != active.epoch):
            self._is_catching_up = False
            debt = None
        elif debt and debt.label.number <= copied:
            self._is_catching_up = now_s - debt.since_s >= patience_s and copied < self._active_index
            debt = None
        if debt is None and active is not None and active.number > copied:
            debt = _Debt(active, now_s)
        self._debt = debt
        self._active_index = active.number if active else 0
        if debt is None:
            return None
        return max(now_s - debt.since_s, patience_s if self._is_catching_up else 0.0)
