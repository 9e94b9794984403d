"""Internal. Polls systems that push no events, or whose webhooks can be lost, and writes their records to Kafka.

`systems/` lists what changed in a time window, `poller.py` moves that window, `outlet.py` writes the records, and
`service.py` runs one poller per collector at the active site. docs/sources/COLLECTORS.md describes the behaviour.
"""
