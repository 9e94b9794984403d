"""A local site belongs to its owner, also one of the last release, and stops acknowledging once its folder has gone."""

import os
import shutil
import socket
import stat
import subprocess
from pathlib import Path

import pytest
import redis
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from finality.lab.stack.credentials import client_login, password_of
from finality.lab.stack.server_process import recorded
from finality.lab.stack.tcp_ports import choose_ports, is_free
from serve.local_site import home_of, local_site, sign_in
from serve.served import OPTIONS, request
from support.command import finality
from support.released_source import LAST_RELEASE, unpack_source
from support.tree import ROOT
from support.waiting import until

BEFORE = "acme/canonical/prod/nightly/1"
AFTER = "acme/canonical/prod/nightly/2"
# Version 0 of the requests Metadata and DescribeCluster, with a header that has no client ID.
METADATA = bytes.fromhex("0003 0000 00000001 ffff 00000000")
DESCRIBE_CLUSTER = bytes.fromhex("003c 0000 00000001 ffff 00 00 00")


def answers_without_login(port, message):
    with socket.create_connection(("127.0.0.1", port), 30) as connection:
        connection.sendall(len(message).to_bytes(4) + message)
        return bool(connection.recv(4))


def four_free_ports():
    return until(lambda: all(map(is_free, range(first := choose_ports(1)[0], first + 4))) and first, "free ports")


@pytest.mark.release
def test_a_folder_of_the_last_release_becomes_private_and_stays_so(tmp_path):
    folder = tmp_path / "site"
    folder.mkdir()
    first = four_free_ports()
    kafka_requests = {first: METADATA, first + 2: METADATA, first + 3: DESCRIBE_CLUSTER}
    with local_site(folder, tmp_path, source=unpack_source(LAST_RELEASE, tmp_path)) as old:
        old.send(BEFORE, "FAILED")
        old.shows(BEFORE, "VIOLATED")

    with local_site(folder, tmp_path, "--local-port", str(first)) as site:
        site.shows(BEFORE, "VIOLATED")
        assert not any(answers_without_login(port, message) for port, message in kafka_requests.items())
        assert request(f"{site.url}/api/v1/ping/nightly", {})[0] == 200
        until(lambda: site.get("tokens")["anonymous_series"], "the series to be recorded")

    with local_site(folder, tmp_path, "--private") as site:
        assert "nightly (tenant default)" in site.logs("anonymous_series")["message"]
        assert "finality api token add" in site.logs("no_token")["message"]
        assert request(f"{site.url}/api/v1/ping/nightly", {})[0] == site.status("jobs") == 401

    with local_site(folder, tmp_path) as site:
        assert site.status("jobs") == 401
        assert not any(answers_without_login(port, message) for port, message in kafka_requests.items())
        with pytest.raises(redis.AuthenticationError):
            redis.Redis(port=first + 1).ping()
        guessing = AdminClient({"bootstrap.servers": f"127.0.0.1:{first}", "log_level": 0, **client_login("guess")})
        with pytest.raises(KafkaException):
            guessing.list_topics(timeout=2)
        assert_password_is_hidden(folder)

        sign_in(site, folder)
        site.send(AFTER, "SUCCEEDED")
        site.shows(AFTER, "SATISFIED")
        assert BEFORE in finality("jobs", "list", folder=folder).out
        assert finality("stack", "status", "--name", "local", folder=folder).code == 0


def status_for_another_user(url):
    """Root asks as another user ID. Any other user cannot, so this gives None."""
    if os.geteuid():
        return None
    words = ["curl", "-q", "-s", "-o", "/dev/null", "-w", "%{http_code}", url]
    return int(subprocess.run(words, user=4321, capture_output=True, check=True, timeout=60).stdout)


def test_a_new_site_is_private_and_refuses_reports_once_its_folder_has_gone(tmp_path):
    folder = tmp_path / "site"
    folder.mkdir()
    with local_site(folder, tmp_path) as site:
        assert_password_is_hidden(folder)
        assert site.status("jobs") == 200
        assert status_for_another_user(f"{site.url}/api/v1/jobs") in (401, None)
        assert status_for_another_user(f"{site.url}/api/v1/ping/nightly") in (200, None)

        refused = finality("stack", "down", "--name", "local", "--delete", folder=folder)
        assert refused.code == 2
        shutil.copy(ROOT / "Makefile", folder)
        (folder / ".venv").mkdir()
        assert subprocess.run(["make", "clean"], cwd=folder, capture_output=True, check=False).returncode == 2
        assert (folder / ".venv").exists()
        assert request(f"{site.url}/api/v1/ping/nightly", {})[0] == 200

        servers = [server.pid for server in recorded(home_of(folder))]
        shutil.rmtree(folder / ".finality", ignore_errors=True)  # The site may be creating a file.
        assert request(f"{site.url}/api/v1/ping/nightly", {})[0] == 503
        assert "finality restore" in site.logs("folder_gone")["message"]
    assert len(servers) == 2
    assert not [pid for pid in servers if Path(f"/proc/{pid}").exists()]


def test_a_site_that_has_lost_its_plan_is_not_formatted_again(tmp_path):
    records = home_of(tmp_path) / "data/primary-1/finality.log-0/00000000000000000000.log"
    records.parent.mkdir(parents=True)
    records.write_bytes(b"certified")
    done = finality("serve", "--local", *OPTIONS, folder=tmp_path)
    assert "holds topics, but the files that describe them are missing" in done.err
    assert records.read_bytes() == b"certified"


def assert_password_is_hidden(folder):
    password = password_of(home_of(folder)).encode()
    files = [file for file in folder.rglob("*") if file.is_file() and file.stat().st_size < 10**6]
    holders = [file for file in files if password in file.read_bytes()]
    assert {file.name for file in holders} >= {"password", "current.toml"}
    assert {stat.S_IMODE(file.stat().st_mode) for file in holders} == {0o600}
    assert stat.S_IMODE((folder / ".finality").stat().st_mode) == 0o700
    for server in recorded(home_of(folder)):
        assert password not in Path(f"/proc/{server.pid}/cmdline").read_bytes()
