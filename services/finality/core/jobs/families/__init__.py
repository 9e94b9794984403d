"""Ends child jobs when their root or their parent has ended."""
