"""Recovers a run's attempts from certified entries, each of which describes only the latest attempt.

`earlier_results.py` keeps the result before the latest entry, and `executions.py` builds the timeline's input from it.
"""
