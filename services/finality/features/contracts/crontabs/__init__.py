"""Suggests contracts for the entries of a crontab, and lines that report their runs."""
