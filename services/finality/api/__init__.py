"""The HTTP API: what is known of jobs, for whoever has no way to Kafka.

`documents.py` has the shape of every answer; OpenAPI is made from it. Lists come from the job index in
`finality.index`. `access/` knows who may see what. `http/` binds both to addresses. `pages/` is the dashboard: files
that use this API like everybody else.
"""
