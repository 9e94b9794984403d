"""Judges each attempt of a run by its own reports, and chooses the one that decides the outcome.

`reports.py` stores the reports, `grouping.py` assigns them to attempts, and `judging.py` chooses the attempt whose
evidence the job then shows. The other job rules apply to that evidence as they do to a run with one attempt.
`order_keys.py` names the parts of an order key. docs/internals/FOLD-ATTEMPTS.md has the rules.
"""
