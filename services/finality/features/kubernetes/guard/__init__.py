"""Protects nodes that are short of memory, through the API server only."""
