"""Switchover, failover and failback: the ways to make another site active.

`judge.py` checks the preconditions, `order.py` writes the epoch command, and `follow.py` reads the progress from the
logs. `run.py` combines these steps, and resumes wherever an earlier attempt stopped.
"""

from finality.site.takeover.judge import TakeoverRequest
from finality.site.takeover.run import take_over

__all__ = ["Wanted", "take_over"]
