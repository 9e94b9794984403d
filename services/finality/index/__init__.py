"""The job index: tables that are derived from the certified log, for lists, searches and counts.

`follow_log.py` feeds `write_index.py`, and `read_index.py` answers queries. `timeline/` judges the runs, and
`judge_jobs.py` stores its verdicts. The tables are in a SQLite file, or in PostgreSQL (`postgres/`). They state which
log they follow and how far, so they may be deleted, kept or copied.
"""
