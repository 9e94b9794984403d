"""The job index in PostgreSQL, which all processes of a site share. It is used if `index.url` is set.

Start with `shared_index.py`. `indexer.py` writes the tables under leases, and `change_notifier.py`
notifies the other processes of what has been written. The queries are those of SQLite, translated by `dialect.py`.
"""
