"""Recovers the attempts of runs from before fold version 5, whose entries describe only the latest attempt.

These runs keep their rules after a switch. A wrong result is fixed in the fold, and not here.
"""
