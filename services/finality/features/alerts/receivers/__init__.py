"""Formats notifications for each type of receiver, in one module each, following the provider's documentation.

`kind.py` defines the interface of such a module, and `chosen.py` builds the receiver that a configuration selects.
"""
