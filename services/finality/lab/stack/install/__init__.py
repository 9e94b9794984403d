"""Finds or downloads Java and Kafka's jars for the local stack, and checks the jars against the lock file."""
