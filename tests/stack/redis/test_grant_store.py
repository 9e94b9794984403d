"""A party's grant in real Redis servers, with and without ACLs."""

import pytest

from finality.core.backing import Grant
from finality.core.errors import DependencyError, FinalityError
from finality.core.names import Names
from finality.redis.acl_users import FAILOVER_USER, acl_lines, failover_lines, reader_line, redis_user
from finality.redis.grant_store import GrantStore
from finality.redis.server_connection import RedisOptions
from support.servers.redis_servers import RedisServer, flavours
from support.waiting import until

NAMES = Names.of("finality")
KEY = NAMES.grant("primary")
HELD = Grant("t1", "primary", is_renewed=True, epoch=1)
pytestmark = pytest.mark.parametrize("program", flavours().values(), ids=flavours())


def test_a_write_that_has_missed_another_one_changes_nothing(program):
    with RedisServer(program) as server:
        one, two = (GrantStore(server.url, RedisOptions(), KEY) for _ in range(2))
        assert one.write(None) == two.write(None)
        assert one.write(HELD) == HELD
        assert two.write(Grant("t2", "dr")) == HELD
        assert two.write(Grant("t2", "dr")) == one.read() == Grant("t2", "dr")


def test_a_grant_that_survives_a_restart_is_discarded(program):
    with RedisServer(program) as server:
        store = GrantStore(server.url, RedisOptions(), KEY)
        store.write(None)
        store.write(HELD)
        server.admin().save()
        server.kill()
        server.start()
        with pytest.raises(DependencyError):
            store.read()

        def answer():
            try:
                return store.read()
            except DependencyError:
                return None

        assert until(answer, "a new connection") == HELD
        assert store.write(Grant("t2", "primary", is_renewed=True)).holder == ""


def test_voters_and_the_failover_user_may_write_and_readers_may_only_read(program):
    lines = acl_lines(NAMES, "primary", {"r1": "secret"})
    lines += [reader_line(NAMES, "primary", name, "secret") for name in ("reader", FAILOVER_USER)]
    with RedisServer(program, acl=failover_lines(NAMES, "primary", lines, ["r1", FAILOVER_USER])) as server:
        stores = {
            name: GrantStore(
                server.url, RedisOptions(username=redis_user(NAMES, "primary", name), password="secret"), KEY
            )
            for name in ("r1", FAILOVER_USER, "reader")
        }
        for name in ("r1", FAILOVER_USER):
            stores[name].write(None)
            assert stores[name].write(Grant(name)) == stores["reader"].read() == Grant(name)
        with pytest.raises(FinalityError, match="rejected"):
            stores["reader"].write(HELD)
