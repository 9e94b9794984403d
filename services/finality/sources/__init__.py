"""Converts the records of other systems into canonical events. A small format has a file, and a large one a folder.

`registry.py` lists the sources, and `reading/` has their shared helpers.
"""
