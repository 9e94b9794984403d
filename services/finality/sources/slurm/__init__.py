"""The source adapter for Slurm.

`rows.py` reads `sacct` output, `messages.py` reads job completion messages, and `accounting.py` maps both to events.
"""
