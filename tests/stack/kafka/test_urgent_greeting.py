"""A takeover does not wait for a cluster that refuses connections, and does not mistake any other for one."""

from __future__ import annotations

import socket

import pytest

from finality.core.errors import DependencyError
from finality.kafka.client import connection_check
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import log_in
from finality.lab.proxy import FaultProxy
from finality.lab.stack.tcp_ports import choose_ports


def settings_of(*servers):
    return KafkaSettings.of({"bootstrap.servers": ",".join(servers)})


@pytest.fixture
def closed_port():
    return choose_ports(1)[0]


def test_a_closed_port_and_a_proxy_without_a_broker_need_no_time_limit(closed_port):
    with FaultProxy(closed_port) as proxy:
        for port in (closed_port, proxy.port):
            with pytest.raises(DependencyError, match=f"127.0.0.1:{port} refuses connections"):
                log_in(settings_of(f"127.0.0.1:{port}"), 120, is_urgent=True)


def test_a_silent_cluster_gets_its_time_limit():
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(DependencyError, match="no answer for"):
        log_in(settings_of(f"127.0.0.1:{silent.getsockname()[1]}"), 1, is_urgent=True)


def test_a_cluster_with_one_running_broker_is_not_closed(kafka, closed_port):
    settings = settings_of(f"127.0.0.1:{closed_port}", kafka.settings.servers)
    assert not connection_check._is_closed(settings, ())
    log_in(settings, 120, is_urgent=True)
