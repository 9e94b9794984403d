"""Runs an earlier release and the current code in turns on one virtual site. Start with `turns.py`.

The other modules are copied into the release's own tests, so they may use only names that the release has too.
"""
