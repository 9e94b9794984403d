"""Lets a release and today's code take turns on one virtual site. Start with `turns.py`.

The other modules are copied into the release's own tests, so they may import only what that release has too.
"""
