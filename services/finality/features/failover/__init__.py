"""Fails over without a person, and watches whether a failover would be possible. It runs in every voter's process.

Start with `service.py`. At the active site, `keeper.py` renews the lease of `core/backing.py`, `standby_check.py`
reports a missing standby, and `recovery.py` records that the events of a failover were recovered. At the other site,
`promotion.py` takes over, and `rejoin.py` makes a returning site the standby. `watcher.py` is for sites without a
witness, and shares the rules in `obstacles.py`.
"""
