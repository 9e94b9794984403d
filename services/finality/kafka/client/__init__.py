"""Wraps librdkafka: connections, readers, producers, transactions and the translation of its errors."""
