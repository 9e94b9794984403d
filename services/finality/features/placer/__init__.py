"""Serves placement decisions to kube-scheduler and to the API.

Start with `service.py`. `shared_state.py` owns the placement engine and its lock, `claims_journal.py` stores its claims
in Kafka, and `cluster_watch.py` feeds it nodes and Pods. `server.py` passes kube-scheduler's requests to `extender.py`,
and the API's to `claim_handler.py`.
"""
