"""Internal. The Kubernetes component: it watches a cluster's Jobs and manages its StatefulJobs, Sources and CronJobs.

`service.py` runs the rest while this replica holds the Lease. `collector.py` reports jobs, `controller.py` applies
resources and writes their status, and `webhook.py` checks them on admission. docs/KUBERNETES.md is the manual.
"""
