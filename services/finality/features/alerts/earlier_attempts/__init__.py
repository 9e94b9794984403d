"""Finds in the input log how a run's earlier attempts ended, because certified entries describe only the latest one.

`watch.py` chooses the runs, `reports.py` reads their events, `judge.py` evaluates the attempts, and `corrections.py`
builds the event that adds the result to the certified log. ADR 63 has the reasons.
"""
