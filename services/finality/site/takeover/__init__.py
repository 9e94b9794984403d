"""Switchover, failover and failback: the ways to make another site active.

`preconditions.py` checks the preconditions, and `epoch_command.py` writes the epoch command. `run.py` combines these
steps, reads the progress from the logs, and resumes wherever an earlier attempt stopped.
"""

from finality.site.takeover.preconditions import TakeoverRequest
from finality.site.takeover.run import take_over

__all__ = ["TakeoverRequest", "take_over"]
