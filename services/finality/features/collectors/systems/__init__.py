"""One module for each kind of collector. `base.py` defines what they have in common."""
