"""Checks Finality's nine promises against a simulated company that knows what really happened to its jobs.

Start with `day.py`, which plays one day, and then read `advance_or_roll_back.py`. Only `virtual/` imports the product.
"""
