"""The source adapter for Slurm.

`rows.py` reads `sacct` output, `jobcomp_messages.py` reads job completion messages, and `accounting.py` maps both to
events.
"""
