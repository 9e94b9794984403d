"""Lets people describe, pause, retire and share series, and excuse runs. None of this changes a certified outcome.

Start with `records.py`, which declares what is stored in the notes topic. `editor.py` changes those records, and
`settings_lookup.py` reads them.
"""
