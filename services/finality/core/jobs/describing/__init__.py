"""Adds a job's name, series, labels and other descriptive fields to its entries."""
