"""Defines the data that Finality publishes: output topic records, dead letters, the job table and node reports."""
