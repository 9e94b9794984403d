"""The refold: a second, deliberately simple implementation of log record validation, the fold and the hash chain.

It shares no module with the production fold, except the one that wraps the CEL library. The production fold tracks
which items have changed, while this one serializes every item at each digest. `verify` and the tests compare the two
byte for byte.

Kafka, Redis, voting and publishing need no independent check, and are not reimplemented.
"""

from finality.verify.refold.find_first_difference import check_partition
from finality.verify.refold.recompute_partition import Refold, Verdict

__all__ = ["Refold", "Verdict", "check_partition"]
