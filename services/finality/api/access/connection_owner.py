"""Finds the user at the other end of a loopback connection, and marks the requests that do not come from the owner.

The owner is the user of this process, or root. Linux reports a connection's user through sock_diag(7), which takes a
hundredth of the time of reading the table of all sockets. Other systems cannot tell, so nobody is the owner there.

A plain nginx `proxy_pass` adds nothing that names the client. By default, most versions speak HTTP/1.0 to the upstream,
which no current client does, so that marks a request as proxied.
"""

from __future__ import annotations

import os
import socket
import struct
import sys
from collections.abc import Callable
from ipaddress import ip_address
from pathlib import Path
from typing import Any, NamedTuple

from finality.api.access.origins import OTHER_USER

_PROXIED = (b"via", b"1.0 unidentified-proxy")
_NOT_OWNER = (OTHER_USER.encode(), b"1")
_TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_MAPPED = "0" * 16 + "FFFF0000"  # This precedes the IPv4 addresses of an IPv6 socket.
_REMEMBERED = 1_000  # The maximum number of cached connections.
Endpoint = tuple[str, int]
_NETLINK_SOCK_DIAG = 4
_BY_FAMILY = 20
_IS_REQUEST = 1
_HEADER = struct.Struct("=IHHII")  # length, type, flags, sequence number, sender
_QUESTION = struct.Struct("=BBxxI36sIQ")  # family, protocol, states, ports and addresses, interface, cookie
_ANSWER = struct.Struct("=4x4s56xII")  # ports, user, inode
_ALL_STATES = 2**32 - 1
_NO_COOKIE = 2**64 - 1


class SocketOwner(NamedTuple):
    """The user ID and inode of a socket. A closed socket has the inode 0, and no meaningful user."""

    user: int
    inode: int


def look_up(own: Endpoint, peer: Endpoint) -> SocketOwner | None:
    """The owner of the socket at `own` that is connected to `peer`. None if there is none or the system cannot say."""
    if sys.platform != "linux":
        return None
    family = socket.AF_INET6 if ":" in own[0] else socket.AF_INET
    ports = struct.pack("!HH", own[1], peer[1])
    try:
        addresses = b"".join(socket.inet_pton(family, end[0]).ljust(16, b"\0") for end in (own, peer))
        question = _QUESTION.pack(family, socket.IPPROTO_TCP, _ALL_STATES, ports + addresses, 0, _NO_COOKIE)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
            kernel.send(_HEADER.pack(_HEADER.size + len(question), _BY_FAMILY, _IS_REQUEST, 0, 0) + question)
            answer = kernel.recv(1024, socket.MSG_DONTWAIT)  # The kernel answers during the call that sends.
    except OSError:
        return None
    if len(answer) < _HEADER.size + _ANSWER.size or _HEADER.unpack_from(answer)[1] != _BY_FAMILY:
        return None
    found, user, inode = _ANSWER.unpack_from(answer, _HEADER.size)
    return SocketOwner(user, inode) if found == ports else None  # Without a connection, the kernel returns a listener.


def owner_at(client: Endpoint, server: Endpoint) -> int | None:
    """The user ID that owns the client's end of a loopback connection, or None if the system does not tell."""
    if (found := look_up(client, server)) is None:
        return owner_of(client, server)
    return found.user if found.inode else None


def owner_of(client: Endpoint, server: Endpoint) -> int | None:
    """Return the user ID that owns the client's socket according to `/proc/net/tcp`, or None.

    Unlike `look_up`, this also works in sandboxes.
    """
    wanted = [_as_in_table(client), _as_in_table(server)]
    for table in _TABLES:
        try:
            lines = table.read_text("ascii").splitlines()
        except OSError:
            continue
        for fields in (line.replace(_MAPPED, "").split() for line in lines if wanted[0] in line):
            if fields[1:3] == wanted:
                return int(fields[7]) if fields[9] != "0" else None  # A closed socket has no inode or owner.
    return None


def _as_in_table(end: Endpoint) -> str:
    packed = ip_address(end[0]).packed
    return "".join(f"{word:08X}" for word in struct.unpack(f"={len(packed) // 4}I", packed)) + f":{end[1]:04X}"


def is_owner(user: int | None) -> bool:
    """Whether a user ID is that of this process or of root."""
    return user in (0, os.geteuid())


def can_tell_users() -> bool:
    """Whether this system reports the user of a loopback connection."""
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        return is_owner(owner_at(client.getsockname(), server.getsockname()))


class MarkCallers:
    """ASGI middleware that adds a header to a request from a silent proxy, or from anyone except the owner."""

    def __init__(self, app: Any, owner: Callable[[Endpoint, Endpoint], int | None] = owner_at) -> None:
        self._app = app
        self._owner = owner
        self._known: dict[int, tuple[object, bool]] = {}

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Mark the request, and call the wrapped application."""
        if scope["type"] == "http" and scope["http_version"] == "1.0":
            scope = {**scope, "headers": [*scope["headers"], _PROXIED]}
        elif scope["type"] == "http" and not self._is_from_owner(scope):
            scope = {**scope, "headers": [*scope["headers"], _NOT_OWNER]}
        await self._app(scope, receive, send)

    def _is_from_owner(self, scope: Any) -> bool:
        client = scope.get("client")
        server = scope.get("server")
        if not client or not server or not ip_address(client[0]).is_loopback:
            return False
        if any(name == b"authorization" and value.partition(b" ")[2] for name, value in scope["headers"]):
            return False  # The token alone decides.
        # A lookup can take milliseconds. The server passes the same address object with each request of a connection,
        # and keeping that object here prevents another one from getting its ID.
        if id(client) not in self._known:
            if len(self._known) >= _REMEMBERED:
                self._known.clear()
            self._known[id(client)] = (client, is_owner(self._owner(client, server)))
        return self._known[id(client)][1]
