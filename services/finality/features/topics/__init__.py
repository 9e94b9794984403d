"""Stores applied Source documents, and ingests the existing Kafka topics that they name.

Start with `source_versions.py`, which decides which version of a Source reads a record. `apply.py` adds versions,
`reader.py` maps records, and `service.py` runs one ingest loop for each cluster. `registry/` decodes Avro and Protobuf,
and `interfaces/` finds what a change of a producer's schema would break.
"""
