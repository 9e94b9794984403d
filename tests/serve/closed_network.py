"""A network namespace from which only one local port can be reached. It needs root on Linux."""

from __future__ import annotations

import ctypes
import fcntl
import select
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Thread

import pytest

_CLONE_NEWNET = 0x40000000
_SET_FLAGS = 0x8914
_UP = 1


@contextmanager
def only_port(port):
    """Yield an executor whose thread is in the namespace, as are the processes that the thread starts."""
    with ThreadPoolExecutor(1) as inside, inside.submit(_enter, port).result() as listener:
        Thread(target=_accept, args=(listener, port), daemon=True).start()
        try:
            yield inside
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def _enter(port):
    unshare = getattr(ctypes.CDLL(None), "unshare", None)
    if unshare is None or unshare(_CLONE_NEWNET):
        pytest.skip("a network namespace needs root on Linux")
    with socket.socket() as control:
        fcntl.ioctl(control, _SET_FLAGS, struct.pack("16sH22x", b"lo", _UP))
    return socket.create_server(("127.0.0.1", port))


def _accept(listener, port):
    with suppress(OSError):
        while True:
            Thread(target=_relay, args=(listener.accept()[0], port), daemon=True).start()


def _relay(inner, port):
    with suppress(OSError), inner, socket.create_connection(("127.0.0.1", port)) as outer:
        peers = {inner: outer, outer: inner}
        while data := (ready := select.select(list(peers), [], [])[0][0]).recv(65_536):
            peers[ready].sendall(data)
