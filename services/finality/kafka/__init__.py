"""Reads and writes Finality's Kafka topics: start positions, saved state, commands, notes and alerts.

`client/` wraps librdkafka, and `setup/` creates a site's topics.
"""
