"""The fork report: where two sites' histories diverge after a takeover, and what only the old site has."""

from finality.site.fork.ask import fork_of
from finality.site.fork.orphans import Orphan
from finality.site.fork.report import Keep
from finality.site.fork.takeovers import takeovers_of

__all__ = ["Keep", "Orphan", "fork_of", "takeovers_of"]
