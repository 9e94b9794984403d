"""The fork report: where two sites' histories diverge after a takeover, and what only the old site has."""

from finality.site.fork.query_sites import fork_of
from finality.site.fork.report import Keep
from finality.site.fork.takeovers import takeovers_of
from finality.site.fork.unreplicated_records import Orphan

__all__ = ["Keep", "Orphan", "fork_of", "takeovers_of"]
