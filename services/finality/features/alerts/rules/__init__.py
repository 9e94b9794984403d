"""Finds the problems that open job alerts. The validator runs these rules, and none of them can change an outcome.

Start with `misses_from_entries.py`, which follows the outcomes in the job index. `reconcile.py` ends and reopens the
misses that it has recorded.
"""
