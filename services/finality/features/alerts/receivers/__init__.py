"""Formats notifications for each type of receiver, in one module each, following the provider's documentation.

`interface.py` defines the interface of such a module, and `factory.py` builds the receiver that a configuration
selects.
"""
