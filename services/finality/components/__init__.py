"""The components that a host can run.

`table.py` has one row for each. The other modules hold the factories; a factory is imported only when its component
starts, so that a process loads no library that it does not use. `serve/` decides which components a site needs.
"""
