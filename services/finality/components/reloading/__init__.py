"""Changes the settings of a running process.

`validate.py` checks settings offline and against the servers. `reloader.py` notices a change and decides what to do,
and `rebuild_components.py` drains, rebuilds and probes the components. `process_status_reports.py` publishes the state
of the process, `audit_trail.py` writes the audit trail, and `run_process.py` connects these parts to the component
host.
"""
