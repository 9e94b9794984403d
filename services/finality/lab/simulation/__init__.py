"""A deterministic simulator that runs the product's own loops on models of Kafka and Redis, in virtual time.

Process tests cover the faults that a developer thought of, and random seeds find the others. `scheduler.py` provides
time and processes, and `models/` provides Kafka, Redis and the network. `faults.py` injects faults, `simulated_site.py`
builds the services, `check_invariants.py` checks the invariants, and `run.py` runs one seed from start to result.

Every service runs except the learner: ingest, reconcilers, projectors, copiers and standby replicas.
In some runs the voters sign their votes, and in some, finished jobs are forgotten quickly. A passing seed proves
nothing about the following, which the models leave out:

* The drivers (`kafka/`, `redis/`). They are tested on real servers, and some test suites run on both them and the
  models.
* Multiple brokers. A partition is one list, and an unavailable broker is a link that is down.
* Decisions made in the drivers: starting an empty site from the other site's verified state, a state topic that is
  compacted while it is read, a third-party mirror instead of the copier, and source records that retention deleted
  unread (ingest then stops with a named error).
* Source topics at the second site, and the decision to fail over.
* Retention of the log, at the second site and in a series of takeovers, and commands other than contracts.
* Record sizes, compression, quotas, ACLs and CPU cost. A step takes only as long as its calls.
* Threads within a process. The projector's thread is modelled as scheduled events.
"""
