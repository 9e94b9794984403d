"""The job index: a SQLite file made from the certified log, for lists, searches and counts.

`write_index.py` is the only writer and `follow_log.py` feeds it; `read_index.py` answers, as often at once as it has
connections. The file says which history it is of and how far it has come, so it may be deleted, kept or copied.
"""
