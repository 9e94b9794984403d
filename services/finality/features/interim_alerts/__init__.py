"""Alerts without the job index, while that is being rebuilt or the validator has a backlog.

Start with `misses.py`, which gives the outbox the misses that need no history. `unread_entries.py` reads the certified
log for it, `linked_runs.py` holds back the jobs that another may have retried, and `slots.py` reports empty slots.
None of them stores a position or ends a miss, so the validator's usual tasks later process the same entries with the
complete index. The outbox then knows these misses, and repeats nothing.
"""
