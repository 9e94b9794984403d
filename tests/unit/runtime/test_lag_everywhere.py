"""After a takeover, unread sources of the other sites hold log time, too."""

from __future__ import annotations

from finality.core.interfaces import ActiveSite
from finality.runtime.other_sites import LagEverywhere


class Says:
    """A watch with one answer; and the other sites with another."""

    def __init__(self, reason: str = "", newest: ActiveSite | None = None) -> None:
        self.reason = reason
        self.leads = newest

    def held(self) -> str:
        return self.reason

    def newest(self) -> ActiveSite | None:
        return self.leads


def test_local_source_lag_always_counts_and_remote_lag_after_failover() -> None:
    first = ActiveSite(1, "a", 1)
    later = ActiveSite(2, "b", 1)
    behind = Says("raw.x is behind")
    well = Says()
    assert LagEverywhere(behind, [well], Says(newest=first)).held() == "raw.x is behind"
    assert LagEverywhere(well, [behind], Says(newest=first)).held() == ""
    assert LagEverywhere(well, [behind], Says()).held() == ""
    assert LagEverywhere(well, [well, behind], Says(newest=later)).held() == "raw.x is behind"
    assert LagEverywhere(well, [well], Says(newest=later)).held() == ""
