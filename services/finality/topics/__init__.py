"""Internal. Applied Source documents, and ingest from the existing Kafka topics that they name.

`catalog.py` decides which version of a Source reads a record, and `apply.py` adds versions. `reader.py` maps records
by that decision, `service.py` runs one ingest loop for each cluster, and `registry/` decodes Avro and Protobuf.
"""
