"""The reconciler, which folds the input of its partitions, votes with its peers, and publishes certified entries.

`loop.py` is the service. `leader.py` handles one partition's leadership, `reader_liveness.py` detects stuck readers,
`flusher.py` saves the state, and `catch_up_progress.py` reports on recovery after a start.
"""

from finality.workers.reconciler.loop import Reconciler, ReconcilerInterfaces, ReconcilerOptions

__all__ = ["Reconciler", "ReconcilerInterfaces", "ReconcilerOptions"]
