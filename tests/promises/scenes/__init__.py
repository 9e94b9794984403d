"""Short cases with one series, each with the answer that all views must give a minute after its last report.

`cases.py` has the cases, and `team.py` plays them on the virtual site.
"""
