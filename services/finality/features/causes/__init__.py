"""Explains missed contracts: what the misses have in common, and where one run's time went.

Start with `report.py` for the report on many runs, or with `critical_path_graph.py` for one run. Both only read
certified entries, so they cannot change an outcome.
"""
