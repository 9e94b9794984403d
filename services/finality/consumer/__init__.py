"""Reads every outcome exactly once from the output topics, also across takeovers; see `docs/recover/CONSUMERS.md`.

Only the names that this module exports are supported. Start reading at `outcome_consumer.py`: `site_watch.py` finds
the last record at each site, `choose_source.py` decides where to read, and `locate.py` finds the stored position there.
"""

from finality.consumer.locate import MissingRecords
from finality.consumer.outcome_consumer import OutcomeConsumer
from finality.consumer.outcomes import Attempt, Batch, Outcome
from finality.consumer.partition_state import PartitionStatus
from finality.core.errors import UsageError

__all__ = ["Attempt", "Batch", "MissingRecords", "Outcome", "OutcomeConsumer", "PartitionStatus", "UsageError"]
