"""Rolls out new versions of contracts gradually, checks new builds, and bundles contracts for other runtimes.

Start with `controller.py`, which advances a rollout or rolls it back. `measure.py` compares the two versions, and
`advance_or_roll_back.py` decides whether the new one is worse.
"""
