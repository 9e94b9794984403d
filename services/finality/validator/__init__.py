"""Watches from outside whether jobs come to their contracts, and tells people.

`service.py` is the loop. `drift.py` counts how often in a row a job was found to owe something that nobody mends, and
`probes.py` asks what contracts name as a sign of life. `problems.py` puts all that into words for `finality.alerting`.
Nothing here makes an outcome, and nothing waits for it.
"""
