"""Serves placement decisions to kube-scheduler and to the API.

Start with `service.py`. `shared_state.py` owns the placement engine and its lock, `journal.py` stores its claims in
Kafka, and `cluster.py` feeds it nodes and Pods. `server.py` passes kube-scheduler's requests to `extender.py`, and the
API's to `claims.py`.
"""
