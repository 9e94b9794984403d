"""Servers of the tests that speak HTTP, and the browser."""
