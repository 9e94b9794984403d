"""The refold: a second, deliberately simple implementation of log record validation, the fold and the hash chain.

It shares no module with the production fold, except the one that wraps the CEL library. `verify` and the tests
compare the two byte for byte. Only the refold knows the fold versions 1 to 5.

Kafka, Redis, voting and publishing need no independent check, and are not reimplemented.
"""

from finality.verify.refold.find_first_difference import check_partition
from finality.verify.refold.recompute_partition import Refold, Verdict

__all__ = ["Refold", "Verdict", "check_partition"]
