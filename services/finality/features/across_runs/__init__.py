"""Evaluates the contract terms `relative`, `after` and `followedBy`, for the validator and for dry runs.

Start with `evaluate_terms.py`. A finding is the result of one such term for one run, and a run's findings are its
evidence. Each finding depends on the runs that are known, never on the order in which they arrived. If a late run
changes a finding, `evidence_sender.py` writes newer evidence to the input log, so a live site and a dry run reach the
same outcomes.
"""
