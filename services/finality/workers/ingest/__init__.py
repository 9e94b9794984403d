"""The ingest service, which converts source records to events and appends them to the input log.

`loop.py` is the service, `map_batch.py` builds its records, and `offset_commits.py` decides which source offsets it may
commit.
"""

from finality.workers.ingest.loop import Ingest, IngestOptions, Roles
from finality.workers.ingest.map_batch import PartitionKey, by_job, by_root

__all__ = ["Ingest", "IngestOptions", "PartitionKey", "Roles", "by_job", "by_root"]
