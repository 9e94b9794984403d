"""Looks up the owner of one TCP socket on Linux. Reading the table of all sockets takes a hundred times as long.

Source: sock_diag(7).
"""

from __future__ import annotations

import socket
import struct
import sys
from typing import NamedTuple

__all__ = ["Endpoint", "SocketOwner", "look_up"]

Endpoint = tuple[str, int]
_NETLINK_SOCK_DIAG, _BY_FAMILY, _IS_REQUEST = 4, 20, 1
_HEADER = struct.Struct("=IHHII")  # length, type, flags, sequence number, sender
_QUESTION = struct.Struct("=BBxxI36sIQ")  # family, protocol, states, ports and addresses, interface, cookie
_ANSWER = struct.Struct("=4x4s56xII")  # ports, user, inode
_ALL_STATES, _NO_COOKIE = 2**32 - 1, 2**64 - 1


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
