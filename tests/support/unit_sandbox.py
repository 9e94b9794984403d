"""Runs a program under the system call filter and the address families of a systemd unit, without systemd.

systemd's own checker expands the sets of calls, and libseccomp builds the filter, as it does for systemd.
"""

from __future__ import annotations

import ctypes
import errno
import json
import os
import shutil
import socket
import subprocess
import sys
from ctypes.util import find_library
from functools import cache

_ALLOW = 0x7FFF0000
_KILL = 0x80000000
_ERRNO = 0x00050000
_EQUAL = 4
_FAMILIES = 46  # AF_MAX


class _Comparison(ctypes.Structure):
    _fields_ = (("index", ctypes.c_uint), ("op", ctypes.c_int), ("value", ctypes.c_uint64), ("mask", ctypes.c_uint64))


def settings_of(unit, name):
    """Each value of a setting, in the order of the file."""
    return [line.partition("=")[2] for line in unit.read_text().splitlines() if line.startswith(f"{name}=")]


def run_confined(unit, *command):
    from support.engine.installing import install_packages

    if not (shutil.which("systemd-analyze") and find_library("seccomp")):
        install_packages(["systemd", "libseccomp2"])
    allowed = set(_calls("@default"))
    for value in settings_of(unit, "SystemCallFilter"):
        calls = {call for name in value.removeprefix("~").split() for call in _calls(name)}
        allowed = allowed - calls if value.startswith("~") else allowed | calls
    errors = [_ERRNO | getattr(errno, name) for name in settings_of(unit, "SystemCallErrorNumber")]
    families = [getattr(socket, name) for name in " ".join(settings_of(unit, "RestrictAddressFamilies")).split()]
    rules = json.dumps([sorted(allowed), errors[-1] if errors else _KILL, families])
    line = [sys.executable, "-P", __file__, rules, *command]
    return subprocess.run(line, capture_output=True, text=True, timeout=300, check=False)


def _calls(name):
    return [call for member in _sets()[name] for call in _calls(member)] if name.startswith("@") else [name]


@cache
def _sets():
    listing = subprocess.run(["systemd-analyze", "syscall-filter"], capture_output=True, text=True, check=True).stdout
    blocks = [[line.strip() for line in block.splitlines() if "#" not in line] for block in listing.split("\n\n")]
    return {block[0]: block[1:] for block in blocks if block}


def _load(default, rules):
    """A rule is an action, a call's name, and optionally the value of its first argument."""
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(default)))
    for action, name, *first in rules:
        number = library.seccomp_syscall_resolve_name(name.encode())
        if number >= 0:  # The sets also have the calls of other processors.
            wanted = (_Comparison * len(first))(*(_Comparison(0, _EQUAL, value, 0) for value in first))
            assert library.seccomp_rule_add_array(context, ctypes.c_uint32(action), number, len(first), wanted) == 0
    assert library.seccomp_load(context) == 0


def _confine(allowed, refusal, families):
    _load(_ALLOW, [(_ERRNO | errno.EAFNOSUPPORT, "socket", one) for one in range(_FAMILIES) if one not in families])
    _load(refusal, [(_ALLOW, name) for name in allowed])


if __name__ == "__main__":
    _confine(*json.loads(sys.argv[1]))
    os.execvp(sys.argv[2], sys.argv[2:])
