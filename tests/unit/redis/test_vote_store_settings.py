"""How the ledger connects, what it refuses, and what its scripts may touch; no server needed."""

from __future__ import annotations

import re
from unittest.mock import MagicMock

import pytest
from redis.connection import SSLConnection, UnixDomainSocketConnection

from finality.cli import setup
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.redis.acl_users import acl_lines
from finality.redis.server_connection import RedisOptions, Server
from finality.redis.vote_store import RedisVoteStore, Scripts
from support.engine.redis_attempts import users_of


def wire(url: str, options: RedisOptions | None = None) -> object:
    return Server(url, options or RedisOptions(), lambda: 0.0)._wire


@pytest.mark.parametrize(
    "url",
    [
        "redis://localhost:1",
        "rediss://localhost:1",
        "unix:///run/s",
        "redis://localhost:1?socket_timeout=9&retry_on_timeout=yes&health_check_interval=5&protocol=3",
    ],
)
def test_url_cannot_override_timeouts_retries_or_protocol(url: str) -> None:
    connection = wire(url)
    assert connection.retry.get_retries() == 0
    assert connection.retry_on_error == []
    assert connection.socket_timeout == connection.socket_connect_timeout == 1
    assert connection.protocol == 2
    assert connection.health_check_interval == 0
    assert connection.driver_info is None


def test_options_reach_the_connection_and_url_takes_precedence() -> None:
    options = RedisOptions(username="u", password="p", ca_file="ca", cert_file="cert", key_file="key")
    connection = wire("rediss://host:7/2", options)
    assert isinstance(connection, SSLConnection)
    assert connection.host == "host"
    assert connection.port == 7
    assert connection.db == 2
    assert connection.username == "u"
    assert connection.password == "p"
    assert connection.ca_certs == "ca"
    assert connection.certfile == "cert"
    assert connection.keyfile == "key"
    assert connection.check_hostname
    assert wire("redis://a:b@host", options).username == "a"
    assert wire("redis://a:b@host", options).password == "b"
    local = wire("unix:///run/s", options)
    assert isinstance(local, UnixDomainSocketConnection)
    assert local.path == "/run/s"
    assert local.username == "u"


def test_a_password_is_not_shown() -> None:
    assert "secret" not in repr(RedisOptions(password="secret"))
    for url in ("http://u:secret@host:1", "redis://u:secret@host:port", "redis://u:secret@host?nonsense=1"):
        with pytest.raises(UsageError) as refused:
            wire(url)
        assert "secret" not in str(refused.value)
        assert "host" in str(refused.value)


@pytest.mark.parametrize("bad", ["", "r 1", "r1:x", "*", "r[1]", "r1\n", "é", "x" * 64])
def test_unsafe_site_replica_and_boot_names_are_rejected(bad: str) -> None:
    names = Names("n")
    for site, replica, boot in ((bad, "r1", "b"), ("s", bad, "b"), ("s", "r1", bad)):
        with pytest.raises(UsageError, match="up to 63 letters"):
            RedisVoteStore(["redis://localhost:1"], names, site, replica, boot)
    for site, replica in ((bad, "r1"), ("s", bad)):
        with pytest.raises(UsageError, match="up to 63 letters"):
            acl_lines(names, site, {replica: "p"})


def test_url_and_password_are_required() -> None:
    with pytest.raises(UsageError, match="at least one"):
        RedisVoteStore([], Names("n"), "s", "r1", "b")
    with pytest.raises(UsageError, match="the password is empty"):
        acl_lines(Names("n"), "s", {"r1": ""})


def test_scripts_touch_the_one_key_that_they_declare() -> None:
    for script in Scripts.load():
        calls = re.findall(r"redis\.p?call\(([^)]*)\)", script.text)
        assert calls
        for call in calls:
            assert re.fullmatch(r"'[A-Z]+', KEYS\[1\](, .*)?", call), call
        assert script.text.count("redis.") == len(calls)


def test_acl_file_lists_each_voter_with_hashed_password() -> None:
    lines = acl_lines(Names("n", 2), "primary", {"r1": "one", "r2": "two"}, reads_time=True)
    assert lines[0] == "user default reset off"
    assert lines[1] == (
        "user n.primary.r1 reset on #7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed resetchannels "
        "-@all +eval +evalsha +mget +get +set +pttl +pexpire +del +ping +select +time %R~{n:primary:g2:*}:* "
        "~{n:primary:g2:*}:lease ~{n:primary:g2:*}:prop ~{n:primary:g2:*}:vote:r1"
    )
    assert len(lines) == 3


def test_reader_acl_allows_status_and_failover_reads_but_no_writes(monkeypatch, tmp_path, capsys):
    (tmp_path / "users").write_text("reader two\n")
    for name, found in {"context_of": None, "open_site": MagicMock(), "vote_store_names": Names("n", 2)}.items():
        monkeypatch.setattr(setup, name, MagicMock(return_value=found))
    setup.redis_users(None, tmp_path / "users")
    (reader,) = users_of(capsys.readouterr().out)
    store = RedisVoteStore(["redis://127.0.0.1:1"], Names("n", 2), "primary", "status", "status")  # It never connects.
    sent = [(str(name).lower(), key) for name, *keys in store._pack((3, ("r1", "r2"))).commands for key in keys]
    assert len(sent) == 5
    assert all(reader.may(*row) for row in sent)
    assert reader.writes == ()


def test_the_projector_gets_no_right_to_vote(monkeypatch, tmp_path):
    (tmp_path / "users").write_text("projector one\nreader two\n")
    for name in ("context_of", "open_site", "vote_store_names"):
        monkeypatch.setattr(setup, name, MagicMock())
    with pytest.raises(UsageError, match="the projector needs no Redis user; delete its line"):
        setup.redis_users(None, tmp_path / "users")
