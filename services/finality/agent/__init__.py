"""Internal. The node agent, which measures jobs through their cgroups, protects some, and stops hung ones.

It runs on every node, so it imports neither the Kafka client nor the contract compiler. `service.py` has its loop.
"""
