"""The fold's fast path for common events. It produces the same bytes as the general rules in the parent package."""
