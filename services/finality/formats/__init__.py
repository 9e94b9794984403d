"""Writes HTML and CSV that safely escape users' text, and reads the files that users write."""
