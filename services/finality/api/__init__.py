"""The HTTP API, which gives clients access to runs without a connection to Kafka.

`routes/` parses requests and formats responses. It calls `operations/`, which holds the rules and reads the site
through `backend/`. `declarations/` and `documents/` define the requests and responses, and `access/` authenticates the
callers. `pages/` is the dashboard, which uses this API like any other client.
"""
