"""Applies the validator's results for cross-run requirements to jobs, and makes a job wait for them."""
