"""Fault injection for the simulator: which faults occur, when, and what they do."""
