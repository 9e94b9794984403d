"""The one way from an operation to a site's data. Start with `backend.py`.

A `Backend` has five stores: `runs`, `contracts`, `notes`, `commands` and `status`. The plain stores read Kafka when
they are asked, which suits a command. Their subclasses in the API answer from what it follows,
even during an outage.
"""
