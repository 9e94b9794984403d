"""Both sites say the same, and whoever reads the plain topics of one goes on at the other by index."""

from __future__ import annotations

from collections.abc import Callable

from finality.core.records import BLOCK, KIND
from support.cases.plain_reader import OutputRecord, read_output_topic
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import faults_of, finality
from support.waiting import until

TOPICS = ("deltas", "outcomes", "commands", "dead-letters")


def plain(here: SiteCase, site: str, topic: str, partition: int) -> list[OutputRecord]:
    """What a foreign consumer finds at a site."""
    handle = {"primary": here.site, "dr": here.dr}[site]
    return read_output_topic(handle.kafka.servers, handle.names.topic(topic), partition)


def test_external_consumer_switches_sites_without_gaps_or_duplicates(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("reconciler", "--site", "dr")
    here.copier()
    load = here.feed_load(work, each=20)
    here.await_outcomes(work, load)
    here.judge(work)
    here.copier()
    here.await_copy()
    for site in ("primary", "dr"):
        here.launch("projector", "--site", site)

    def differences() -> list[str]:
        found = []
        for partition in range(here.site.genesis.partitions):
            for topic in TOPICS:
                first, second = (plain(here, site, topic, partition) for site in ("primary", "dr"))
                if first != second or (topic == "outcomes" and not first):
                    found.append(f"{topic} {partition}: {len(first)} and {len(second)}")
        return found

    until(lambda: not differences(), lambda: "; ".join(differences()))
    read = plain(here, "primary", "outcomes", 0)
    half = read[: len(read) // 2]
    rest = [row for row in plain(here, "dr", "outcomes", 0) if row.index > half[-1].index]
    assert half + rest == read

    done = finality("--config", here.config, "verify", "--against", "dr", "--json", folder=here.folder)
    assert done.code == 0, done.err
    assert faults_of("verify-against", done.document) == [], done.err
    for row in done.document["partitions"]:
        log = reversed(here.records("log", row["partition"]))
        behind = next(count for count, record in enumerate(log) if (KIND, BLOCK) in record.headers)
        assert row["index"] > 50
        assert row["behind"] == 0, "one block proves that all before it is equal"
        assert row["reads"] == behind + 1, "one block proves that all before it is equal"
    assert finality("--config", here.config, "verify", "--site", "dr", folder=here.folder).code == 0
    standby = here.launch("reconciler", "--site", "dr")

    def verified() -> bool:
        """The standby says in its ledger that it computed everything that was copied."""
        told = finality("--config", here.config, "site", "status", "--site", "dr", "--json", folder=here.folder)
        (site,) = told.document["sites"]
        heads = [(row["folded"], row["published"]) for row in site["partitions"]]
        return site["voters"][0]["behind"] == 0 and all(folded == published for folded, published in heads)

    until(verified, lambda: f"the standby's marks; {standby}")
    done = finality("--config", here.config, "site", "lag", "--json", folder=here.folder)
    assert done.code == 0, done.err
    assert faults_of("site-lag", done.document) == [], done.err
    assert {(row["records"], row["age_ms"]) for row in done.document["sites"]["dr"]} == {(0, 0)}
