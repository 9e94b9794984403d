"""The consumer and the synchronization of groups under a real authorizer."""

from __future__ import annotations

from contextlib import closing

import pytest

from clusters.test_rights import OPTIONS as PRINCIPAL_OPTIONS
from clusters.test_rights import PRINCIPALS, _written
from finality.consumer import OutcomeConsumer, UsageError
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.group_offsets import Commit, GroupOffsets
from finality.kafka.setup.acls import Grant, add_missing, grants_of
from finality.kafka.setup.permissions import Right
from serve.served import OPTIONS, Served
from support.cases.table_consumer import TableConsumer
from support.waiting import until

pytestmark = pytest.mark.release
JOBS = [f"acme/canonical/prod/nightly/{number}" for number in range(12)]


def test_consumers_need_only_read_and_a_group_without_permission_stops_nothing_else(secured, sites, caplog):
    here = sites(sources=("canonical",))
    group = f"billing-{here.namespace}"
    outputs = f'\n[outputs]\nsync_groups = ["{group}"]\n'
    topic = here.site.names.topic("outcomes")
    partitions = range(here.site.genesis.partitions)
    for site in (here.site, here.dr):
        add_missing(site.kafka, grants_of(here.site.names, PRINCIPALS))
        add_missing(site.kafka, [Grant("User:a", Right("topic", topic, True, "READ"))])

    def config_of(user):
        config = _written(here.folder / f"{user}.toml", here.namespace, secured, user)
        config.write_text(config.read_text() + outputs)
        return config

    def logins(user, password=""):
        return {site: secured.login(user, password, site=site) for site in ("primary", "dr")}

    config = config_of("serve")
    primary, dr = (
        Served(here.finality("serve", "--site", site, "--index", f"{here.folder}/{site}.db", *OPTIONS, config=config))
        for site in ("primary", "dr")
    )
    alert = dr.logs("group_not_synced")["message"]
    assert f"lacks READ on group {group}" in alert
    assert "finality setup apply --acls" in alert
    for job in JOBS:
        primary.send(job, "FAILED")
    watched = f"watched-{here.namespace}"
    add_missing(here.site.kafka, [Grant("User:a", Right("group", watched, False, "READ"))])
    options = {"namespace": here.namespace, "read_at": "standby-only", "group": watched}
    with (
        closing(TableConsumer(logins("a"), **options)) as consumer,
        closing(GroupOffsets(here.site.kafka, watched)) as committed,
    ):
        until(lambda: consumer.jobs() == sorted(JOBS), lambda: f"all outcomes: {consumer.jobs()}")
        until(lambda: committed.read([topic], partitions), "the offsets at the site that permits them")
        until(lambda: "at dr are not up to date: this user needs READ on the group" in caplog.text, "the warning")
    for refused, text in ((logins("b"), "READ permission"), (logins("a", "wrong"), "authentication failed")):
        with OutcomeConsumer(refused, namespace=here.namespace) as consumer, pytest.raises(UsageError, match=text):
            consumer.poll(60)

    at_primary = GroupOffsets(here.site.kafka, group)
    at_dr = GroupOffsets(here.dr.kafka, group)
    at_primary.move({(topic, one): Commit(end) for one, end in end_offsets(here.site.kafka, topic).items()})
    here.finality("setup", "apply", "--acls", *PRINCIPAL_OPTIONS, config=config_of("")).assert_exits(0)
    until(lambda: len(at_dr.read([topic], partitions)) == len(partitions), "the translated offsets")
    until(lambda: dr.events("failure_resolved"), "the end of the alert")

    at_primary.move({(topic, one): Commit(0) for one in partitions})  # An operator resets the group.

    def synced_at_s():
        return primary.metric("finality_group_synced_timestamp_seconds")[0][1]

    rounds = set()
    until(lambda: len(rounds) > 2, "two more rounds", lambda: rounds.add(synced_at_s()))
    assert {commit.offset for commit in at_primary.read([topic], partitions).values()} == {0}
    assert all(commit.offset > 0 for commit in at_dr.read([topic], partitions).values())
    at_primary.discard()
    at_dr.discard()
