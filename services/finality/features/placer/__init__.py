"""Serves placement decisions to kube-scheduler and to the API.

Start with `service.py`. `shared_state.py` owns the placement engine and its lock, `journal.py` stores its claims in
Kafka, and `cluster.py` feeds it nodes and Pods. `extender.py` and `claims.py` are the two front ends behind
`server.py`.
"""
