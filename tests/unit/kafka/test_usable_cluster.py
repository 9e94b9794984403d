"""`setup apply` refuses a new site only for a difference that could lose or reject records."""

from unittest.mock import Mock

import pytest

from finality.core.errors import UsageError
from finality.kafka.setup import create_topics
from finality.kafka.setup.topic_plan import Difference

NO_COMPACTION_LAG = Difference("ns.state", "min.compaction.lag.ms", "0", "3600000")
NOT_KNOWN_TO_A_BROKER_YET = Difference("ns.log", "topic", "absent", "there")


@pytest.fixture
def require_usable(monkeypatch):
    def require(*found):
        monkeypatch.setattr(create_topics, "_compare", lambda *_: list(found))
        monkeypatch.setattr(create_topics, "broker_limits", lambda *_: [])
        monkeypatch.setattr(create_topics, "end_offsets", lambda *_: {0: 0})
        create_topics.require_usable(Mock(), Mock(), [], 1.0)

    return require


@pytest.mark.parametrize("harmless", [NO_COMPACTION_LAG, NOT_KNOWN_TO_A_BROKER_YET])
def test_only_the_harmful_difference_stops_the_setup(require_usable, harmless):
    require_usable(harmless)
    with pytest.raises(UsageError, match=r"cannot be used as it is: ns\.log: retention\.ms is 1, should be -1, be"):
        require_usable(harmless, Difference("ns.log", "retention.ms", "1", "-1"))
