"""`finality serve` with only the permissions that `setup apply --acls` and `setup redis-users` grant."""

from __future__ import annotations

import pytest

from clusters.test_rights import PRINCIPALS, _written
from finality.kafka.setup.acls import add_missing, grants_of
from serve.served import OPTIONS, Served
from support.servers.redis_servers import RedisServer, flavours

pytestmark = pytest.mark.release
JOB = "acme/canonical/prod/nightly/7"
ALWAYS = ("projector", "api", "validator")


def test_one_user_is_enough_for_both_roles_and_a_narrower_one_is_rejected(secured, sites):
    here = sites(sources=("google-borg", "canonical"))
    for site in (here.site, here.dr):
        add_missing(site.kafka, grants_of(here.site.names, PRINCIPALS))

    def serve(user, site, redis="", login=""):
        config = _written(here.folder / f"{user}-{site}.toml", here.namespace, secured, user)
        if redis:
            config.write_text(config.read_text().replace(f'"{secured.stack.redis_urls[site]}"', f'"{redis}", {login}'))
        index = str(here.folder / f"{site}.sqlite")
        return Served(here.finality("serve", "--site", site, "--index", index, *OPTIONS, config=config))

    narrow = serve("api", "primary")
    narrow.process.assert_exits(2)
    assert f"WRITE on topic {here.namespace}.input" in narrow.process.output

    (here.folder / "voters.txt").write_text("r1 a-password\n")
    users = here.finality("setup", "redis-users", str(here.folder / "voters.txt"))
    users.assert_exits(0)
    lines = users.output.splitlines()
    with RedisServer(flavours()["valkey"], acl=lines) as redis:
        primary = serve("serve", "primary", redis.url, f'username = "{lines[1].split()[1]}", password = "a-password"')
        dr = serve("serve", "dr")
        primary.runs("ingest", "reconciler", *ALWAYS)
        dr.runs("copier", "standby", "ingest", "ingest from primary", *ALWAYS)
        primary.send(JOB, "FAILED")
        dr.shows(JOB, "VIOLATED")
        admin = redis.admin()
        rejected = {row["object"] for row in admin.acl_log()}
        assert rejected <= {"time", "hello", "unlink"}, "only optional checks and the upgrade's cleanup may fail"
    for broker in secured.stack.every_broker:
        denials = [line for line in broker.log.read_text().splitlines() if "is Denied" in line]
        assert not [line for line in denials if "__consumer_offsets" in line]
        assert broker.site == "dr" or denials, "the authorizer logs the narrow user's denials"
