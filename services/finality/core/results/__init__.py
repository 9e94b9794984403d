"""Defines the data that Finality publishes: output topic records, dead letters, job summaries and node reports."""
