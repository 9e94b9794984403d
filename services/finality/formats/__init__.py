"""Writes HTML and CSV that safely escape users' text, and reads the document files that a request carries."""
