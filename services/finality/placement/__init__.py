"""Internal. Decides where jobs run: policies, evidence about nodes, commitments and tenant quotas.

`engine.py` combines these parts and does no I/O. The package `placer` serves it. docs/PLACEMENT.md is the manual.
"""
