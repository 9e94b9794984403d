"""The copier, which replicates the accepted input and log records to another site and verifies them there.

Input is replicated before the log. `loop.py` is the service, and `target_sink.py` writes to one topic of the other
site.
"""

from finality.workers.copier.loop import Copier, CopierInterfaces, CopierOptions, Tails

__all__ = ["Copier", "CopierInterfaces", "CopierOptions", "Tails"]
