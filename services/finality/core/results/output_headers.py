"""The headers of output records that give their place in the history. `output_record.py` describes them.

They have a module of their own so that the consumer, which runs in older Pythons, imports none of the fold.
"""

from __future__ import annotations

INDEX = "fn-index"
EPOCH = "fn-epoch"
STANDBY = "fn-standby"
ACTIVE_SITE = "fn-active-site"
CONTINUES_AFTER = "fn-continues-after"
MARK_TYPE = b"dev.finality.mark.v1"
