"""Polls systems that push no events, or whose webhooks can be lost, and writes their records to Kafka.

Start with `poller.py`, which moves a time window. `systems/` lists what changed in that window, `kafka_output.py`
writes the records, `watched_items.py` runs one poller for each watched item, and `service.py` runs them at the active
site.
"""
