"""Finds in the input log how the earlier attempts of a run from fold version 4 ended, which its entries do not say.

`watch.py` chooses the runs, `reports.py` reads their events, `judge.py` evaluates the attempts, and `corrections.py`
builds the event that adds the result to the certified log. ADR 63 has the reasons. A wrong result is fixed in the
fold, and not here.
"""
