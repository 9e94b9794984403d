"""Checks Finality's nine promises (its guarantees) against a simulated company that knows the ground truth.

Start with `day.py`, which plays one day, and then read `judge/`, which checks what the company observed. Apart from the
test files, only `virtual/` and `releases/` import the product.
"""
