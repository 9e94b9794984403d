"""Reads and writes Finality's Kafka topics: resume offsets, saved state, commands, shared state (notes) and alerts.

`client/` wraps librdkafka, and `setup/` creates a site's topics.
"""
