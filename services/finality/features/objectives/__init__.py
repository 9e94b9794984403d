"""Computes error budgets, burn rates and the compliance report from the job index.

Start with `budget.py`, and then read `counted_runs.py` and `compliance.py`. `verification.py` checks a saved report.
Nothing here can change an outcome.
"""
