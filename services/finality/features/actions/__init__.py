"""Runs the actions that contracts request, such as rerunning a failed job. Its service is the executor.

Start with `executor_loop.py`, which reads the requests and records each step in `request_store.py`, so that a crash
repeats no action. `action_file.py` parses action files, `placeholders.py` inserts a job's values as data, and
`targets/` has one module for each kind of target.
"""
