"""Decodes Avro and Protobuf records with the schemas in a Confluent-compatible registry."""
