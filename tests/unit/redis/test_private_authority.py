"""A Redis server with a certificate from a private CA is trusted only with that CA's file."""

import socket
import ssl
import threading
import time
from contextlib import closing, suppress

import pytest

from clusters.secured import Authority
from finality.redis.server_connection import RedisOptions, Server


def answer_once(listener, context):
    with suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as connection:
        connection.recv(1024)
        connection.sendall(b"+PONG\r\n")


@pytest.mark.parametrize(("trusted", "answers"), [("own", [b"PONG"]), ("other", None)])
def test_a_ca_without_key_identifiers_verifies_its_own_servers(tmp_path, trusted, answers):
    authorities = {name: Authority(tmp_path, name) for name in ("own", "other")}
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authorities["own"].issue("redis"))
    options = RedisOptions(timeout_s=10, ca_file=str(authorities[trusted].file))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=answer_once, args=(listener, context), daemon=True).start()
        with closing(Server(f"rediss://127.0.0.1:{listener.getsockname()[1]}", options, time.monotonic)) as server:
            assert (server.finish() if server.begin((), server.pack([("PING",)]), 1) else None) == answers
