"""Short stories: one to three series, and a few dozen steps in which jobs run and operators make changes.

`draw.py` generates a story, `player.py` plays it, and `shrink.py` reduces one that fails. A step that does not apply at
its turn does nothing, so any subset of a story's steps is a valid story.

The names of steps, their parameters, and the fields of `Story`, `ContractDesign` and `RunScenario` are the keys of the
files in `saved/`.
"""
