"""The parts of `tests/run.py`: running groups, ordering tests, recording results and choosing a chaos slice."""
