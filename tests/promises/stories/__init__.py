"""Short stories: one to three series, and a few dozen steps in which they run and people change things.

`draw.py` draws a story, `player.py` plays it, and `shrink.py` reduces one that fails. A step that does not apply at
its turn does nothing, so that any part of a story is a story too.
"""
