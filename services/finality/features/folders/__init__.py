"""Compares a folder of contracts, Sources and policies with a site, and makes the site match it.

Start with `plan.py`, which lists and applies the differences. `read_documents.py` reads the folder.
"""
