"""Stores votes and leases in Redis.

Redis may lose all of it, because Kafka has the durable data.
"""
