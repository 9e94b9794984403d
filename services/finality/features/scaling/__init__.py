"""Computes how many workers a fleet needs, from the share of its jobs that meet their contract.

Start with `decide_fleet_size.py`, which decides for one fleet with the pure functions of `modes.py` and
`pid_controller.py`. `service.py` serves the decisions to KEDA, and `local_workers.py` applies them to local processes.
"""
