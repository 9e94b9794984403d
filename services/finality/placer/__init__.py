"""Internal. The component `placer`, which serves the placement logic to kube-scheduler and to the API.

`service.py` runs the rest. `desk.py` owns the engine and the lock around it, `journal.py` stores its claims in Kafka,
and `cluster.py` feeds it nodes and Pods. `extender.py` and `claims.py` are the two front ends, behind `server.py`.
"""
