"""Runs any set of components in one process.

`host.py` owns the signals, the health endpoints and the exit code. `runner.py` gives each component its own thread,
backoff, readiness and log label, `watchdog.py` recovers one that is stuck, and `stalls.py` one whose work has stopped.
`shared_resources.py` holds what components use together: the job index, the notes consumer
(`shared_notes_consumer.py`) and the active-site check (`active_site.py`). The list of components is in
`finality.components`.
"""
