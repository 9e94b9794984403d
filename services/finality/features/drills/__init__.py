"""Runs failover drills: it injects a fault, fails over, and writes a report that others can verify.

Start with `run.py`. `production/` runs a drill on a production site, and `page/` renders the report. The code that
verifies a report is in `verify/drill_report/` and shares no module with this package.
"""
