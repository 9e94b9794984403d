"""Addresses that contracts and actions may name."""

from __future__ import annotations

import pytest

from finality.outbound.allow_list import is_allowed


@pytest.mark.parametrize(
    ("url", "is_so"),
    [
        ("http://model/healthz", True),
        ("http://model:80/healthz/deep?x=1", True),
        ("http://MODEL/healthz", True),
        ("http://model/healthz/a%2Fb..c", True),
        ("http://model/healthz/a%2F..%2Fb", False),
        ("http://model/healthz/..%5Cadmin", False),
        ("http://model/healthzz", False),
        ("http://model/", False),
        ("http://model/healthz/../admin", False),
        ("http://model/healthz/%2e%2e/admin", False),
        ("https://model/healthz", False),
        ("http://model:8080/healthz", False),
        ("http://model@other/healthz", False),
        ("http://other/healthz", False),
        ("http://model:x/healthz", False),
    ],
)
def test_only_urls_on_the_allow_list_are_allowed(url: str, is_so: bool) -> None:
    assert is_allowed(url, ["http://model/healthz"]) == is_so
