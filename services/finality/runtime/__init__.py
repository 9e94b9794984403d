"""Builds services from the configuration, runs their loops, and shuts them down."""
