"""Builds the manual as a website that works offline. Run it with `make docs`, and start reading at `generator.py`."""
