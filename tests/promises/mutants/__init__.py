"""Measures what the stories miss: it plants random bugs in the lines that they execute, and counts those found.

Start with `__main__.py`.
"""
