"""How generated tests run: the same inputs every time, and no clock, so that a slow machine cannot fail them."""

from __future__ import annotations

from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

__all__ = ["FUZZ", "draw_alike_everywhere"]

FUZZ = settings(
    deadline=None,
    derandomize=True,
    max_examples=200,
    database=None,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large, HealthCheck.filter_too_much],
)


def draw_alike_everywhere() -> None:
    """Draw no constants out of the product's source, as hypothesis does now and then: each edit there, and a checkout
    below a folder named `test`, where it draws none, would give all generated tests other examples."""
    assert callable(providers._get_local_constants)
    providers._get_local_constants = lambda: providers._local_constants
