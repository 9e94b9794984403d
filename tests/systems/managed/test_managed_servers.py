"""Each kind of rented server on its own: topic policies, tokens, Redis Cluster with TLS, and PgBouncer."""

import re
import time
from contextlib import closing

import pytest

from finality.index.postgres.connection import Connection
from finality.redis.redis_service import RedisService
from finality.redis.server_connection import RedisOptions
from systems.managed.token_provider import OUTAGE, TOKEN_S


def refused_settings(done):
    return set(re.findall(r"refuses the topic setting ([a-z.]+)=", done.err))


def test_a_policy_that_refuses_one_setting_costs_only_that_one(servers, command):
    config = servers.write_config("company")
    done = command(config, "setup", "apply", "--partitions", "1")
    assert done.code == 0, done
    assert refused_settings(done) == {"unclean.leader.election.enable"}, done
    assert "and uses false, which is safe" in done.err
    checked = command(config, "setup", "check")
    assert checked.code == 0, checked
    assert checked.err == "all topics are as planned\n", checked


def test_a_cluster_that_would_delete_the_log_is_refused_every_time(servers, command):
    config = servers.write_config("short")
    for _ in range(2):
        done = command(config, "setup", "apply", "--partitions", "1")
        assert done.code == 2, done
        assert "short.control: retention.ms is 604800000, should be -1 (and in 1 more), because Kafka could" in done.err


def test_a_command_gets_one_token_for_each_cluster_and_reports_the_error_of_the_signer(servers, command, serve):
    config = servers.write_config("tokens")
    before = len(servers.tokens.sessions), servers.tokens.oidc_tokens
    began = time.monotonic()
    assert command(config, "setup", "apply", "--partitions", "1").code == 0
    most = 1 + (time.monotonic() - began) // (TOKEN_S / 2 - 1)  # A token's times are whole seconds.
    assert 1 <= len(servers.tokens.sessions) - before[0] <= most
    assert 1 <= servers.tokens.oidc_tokens - before[1] <= most
    assert set(servers.tokens.sessions) == {"finality"}
    servers.tokens.outage.touch()
    done = command(config, "setup", "check")
    assert done.code == 2, done
    assert "Amazon's signer" in done.err, done
    assert OUTAGE in done.err, done


def test_a_service_starts_with_a_signer_that_is_slower_than_the_library_allows(servers, serve):
    config = servers.write_config("slow")
    config.write_text(config.read_text().partition("[sites.dr")[0])
    servers.tokens.delay_s = 11
    before = len(servers.tokens.sessions)
    site = serve(config, "primary", "--only", "ingest,reconciler")
    site.runs("ingest", "reconciler")
    assert len(servers.tokens.sessions) - before < 8, "each client of the eight partitions has fetched a token"


def read_from_every_node(servers, url):
    service = RedisService(url, RedisOptions(timeout_s=10, ca_file=str(servers.authority.file)), time.monotonic)
    with closing(service):
        reads = service.pack([("GET", key) for key in ("a", "b", "c")])  # Each is in another third of the slots.
        return service.finish() if service.begin((), reads) else None, service.trouble


def test_redis_nodes_are_verified_against_the_configured_name(servers):
    assert read_from_every_node(servers, servers.redis_url) == ([None] * 3, None)
    answers, trouble = read_from_every_node(servers, servers.redis_url.replace("localhost", "127.0.0.1"))
    assert answers is None
    assert "certificate is not valid for '127.0.0.1'" in str(trouble)


@pytest.mark.parametrize("is_writer", [False, True])
def test_pgbouncer_leaks_nothing_of_the_index_to_another_client(servers, monkeypatch, is_writer):
    monkeypatch.setenv("PGPASSWORD", servers.postgres.password)
    state = "select name, setting from pg_settings union all select name, statement from pg_prepared_statements"
    settings = "select current_setting('enable_seqscan'), current_setting('search_path')"
    own = ("off", '"a.b"')
    with (
        servers.connect("single") as other,
        closing(Connection(f"{servers.pooler_url}/single", "a.b", is_writer)) as base,
    ):
        before = other.execute(state).fetchall()
        for _ in range(8):  # The driver would prepare a statement at its sixth use.
            assert base.execute(settings).fetchone() == own
            with base.writing() if is_writer else base.reading(30):
                assert base.execute(settings).fetchone() == own
                assert [rows.fetchone() for rows in base.execute_each("select ?", [(1,), (2,)])] == [(1,), (2,)]
        assert other.execute(state).fetchall() == before
