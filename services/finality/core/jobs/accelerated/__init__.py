"""Connects the fold to the job store of the optional accelerator."""
