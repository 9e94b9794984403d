"""Counts the failed writes of jobs with eBPF."""
