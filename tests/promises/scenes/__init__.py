"""Short cases with one series, each with the result that all views must show a minute after its last report.

`cases.py` has the cases, and `team.py` plays them on the virtual site.
"""
