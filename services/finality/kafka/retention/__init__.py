"""Handles retention that has deleted, or is about to delete, records that a service still needs."""
