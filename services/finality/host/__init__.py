"""Runs any set of components in one process.

`host.py` owns the signals, the health endpoints and the exit code. `runner.py` gives each component its own thread,
backoff, readiness and log label, and `watchdog.py` recovers one that is stuck.
`shared_resources.py` holds what components use together: the job index, the notes consumer
(`shared_notes_consumer.py`) and the active-site check (`active_site.py`). The list of components is in
`finality.components`.
"""
