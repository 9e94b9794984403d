"""Implements the fold, the deterministic state machine that turns events into outcomes, with its state and
job rules.
"""
