"""Finality's pure logic: deterministic functions and immutable values that use no I/O, clock, randomness or
environment.
"""
