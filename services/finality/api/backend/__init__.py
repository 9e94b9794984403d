"""The interface through which operations access a site's data. Start with `backend.py`.

A `Backend` has five stores: `runs`, `contracts`, `notes`, `commands` and `status`. The base stores read Kafka on every
call, which suits a command. The API's subclasses serve data that they follow in the background, even during an outage.
"""
