"""The warning that comes before retention overtakes a reader. Only the checker's clock is moved."""

from __future__ import annotations

import time
from types import SimpleNamespace

from finality.kafka.alerts_topic import read_alerts
from finality.kafka.retention import reader_warnings
from finality.runtime.build import reconciler_of
from finality.site.roles import statuses_of
from support.cases.workload import Workload, borg_rows
from support.waiting import until

DAY_NS = 86_400 * 10**9


def test_stopped_readers_are_reported_after_half_of_the_retention(sites, monkeypatch):
    here = sites(partitions=1)
    work = Workload(borg_rows(20))
    load = here.raw_load(work, each=10)
    services = [here.launch("ingest"), here.launch("reconciler", "--lease-ms", "1000"), here.copier()]
    load.step()
    until(lambda: here.site_records(here.dr, "log", 0), "the first copied block")
    for service in services:
        service.stop()
    load.finish()
    here.feed(work, range(5))  # No voter and no copier reads these.
    here.flush()
    primary, dr = (reader_warnings.Cluster(site.name, site.kafka, site.names) for site in (here.site, here.dr))

    def warnings_after(days):
        later = SimpleNamespace(time_ns=lambda: time.time_ns() + days * DAY_NS, monotonic=time.monotonic)
        monkeypatch.setattr(reader_warnings, "time", later)
        lines = [*reader_warnings.reader_warnings(primary), *reader_warnings.copy_warnings(primary, dr)]
        return [line.partition(" still needs")[0].removeprefix("RETENTION: ") for line in lines]

    assert warnings_after(3) == []
    assert warnings_after(4) == ["ingest", "the saved state", "the standby dr"]
    (document,) = statuses_of(here.site.context, ["primary"])
    assert "check that ingest is running" in document["problems"][0]

    watch = reader_warnings.RetentionWatch(lambda: reader_warnings.reader_warnings(primary), first_s=0)
    leader = reconciler_of(here.site, "r1", "0/1", adapt=lambda ports: ports._replace(retention=watch))

    def opened():
        return [told.alert.name for told in read_alerts(here.kafka, here.site.names).values() if told.open]

    try:
        until(lambda: "RETENTION" in opened(), "the system alert", leader.step)
    finally:
        leader.close()
    assert "RETENTION" not in opened()
