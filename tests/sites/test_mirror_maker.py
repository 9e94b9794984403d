"""A second site that MirrorMaker 2 fills, exactly once, is proved by the same standby and the same command."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from finality.site.jobs import latest_entries
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import finality
from support.servers.mirror_maker import mirror_maker
from support.waiting import until


@pytest.mark.release
def test_copy_made_by_mirror_maker_verifies(sites: Callable[..., SiteCase]) -> None:
    here = sites(fed_by="mirror")
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    standby = here.launch("reconciler", "--site", "dr")
    load = here.feed_load(work, each=20)
    first = here.launch("projector", "--site", "dr")
    mirror = mirror_maker(here.folder, here.site.kafka.servers, here.dr.kafka.servers, here.namespace)
    try:
        here.await_outcomes(work, load)
        until(lambda: here.compare("log", 0).places[1] > 1, lambda: f"the first copies; {mirror}", timeout_s=180)
        assert standby.code is None, f"{standby} gave up"
        first.kill()
        here.judge(work)
        here.await_copy()
        mirror.stop()
    finally:
        mirror.kill()
    listed = latest_entries(here.site).jobs
    assert latest_entries(here.dr).jobs == listed
    done = finality("--config", here.config, "verify", "--against", "dr", "--json", folder=here.folder)
    assert done.code == 0, done.err
    print(f"records read to compare: {[row['reads'] for row in done.document['partitions']]}")
    assert finality("--config", here.config, "verify", "--site", "dr", folder=here.folder).code == 0
    refused = finality("--config", here.config, "run", "copier", folder=here.folder)
    assert refused.code == 2, refused.err
    assert "fed by a mirror" in refused.err, refused.err
