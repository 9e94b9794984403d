"""Builds the timeline's input from certified entries; start with `executions.py`.

`earlier_results.py` reads the attempts that an entry lists, and `version_4/` recovers those of older runs.
"""
