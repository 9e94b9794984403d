"""Accepts events over HTTP, for producers that do not use Kafka.

`request_to_records.py` converts a request into source records, and `kafka_producer.py` produces those to Kafka.
`routes.py` has the endpoints for events, and `script_routes.py` those for scripts.
"""
