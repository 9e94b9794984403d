"""Writes HTML and CSV in which users' text stays text, and reads the files that a request carries."""
