"""Stores votes, leader leases and the job table in Redis.

Redis may lose all of it, because Kafka has the durable data.
"""
