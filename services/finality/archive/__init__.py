"""Internal. The archive: a permanent copy of the input, the certified log and state snapshots, outside Kafka.

| Module | Job |
| --- | --- |
| `store.py`, `bucket.py` | Store files in a folder or an S3-compatible bucket. |
| `layout.py` | Define the names and contents of the files. |
| `writer.py`, `service.py` | Copy new records, once or continuously. |
| `check.py` | Verify and describe an archive without Kafka. |
| `restore.py` | Fill an empty cluster from an archive. |
"""
