"""Writes HTML and CSV that safely escape users' text, reads the files that users write, and creates private ones."""
