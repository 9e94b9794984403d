"""Events that come by HTTP, for producers that do not speak Kafka.

`signed.py` knows webhooks by their secrets, `records.py` makes of a request what a producer would have sent, and
`outbox.py` hands that to Kafka. `routes.py` binds them to the endpoints for events, and `script_routes.py` to
those for scripts.
"""
