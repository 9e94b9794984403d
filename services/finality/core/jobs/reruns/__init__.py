"""Counts a rerun that has a job key of its own as the next attempt of the job it repairs."""
