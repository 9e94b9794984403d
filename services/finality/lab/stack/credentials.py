"""The generated password of a private stack, and the settings that make its servers and clients use it.

A stack is private if its folder has a password file. It therefore stays private whichever command starts it again.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from pathlib import Path

from finality.core.errors import UsageError
from finality.lab.stack.stack_plan import write_file

_FILE = "password"
_USER = "finality"
_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"


def create_password(home: Path) -> None:
    """Make the stack in `home` private from its next start on. An existing password is kept."""
    if not password_of(home):
        write_file(home / _FILE, f"{secrets.token_hex(24)}\n".encode(), is_secret=True)


def password_of(home: Path) -> str:
    """Return the password of a private stack, or "" for any other. Raises `UsageError` if it is unusable."""
    path = home / _FILE
    try:
        password = path.read_bytes().strip()
    except FileNotFoundError, NotADirectoryError:
        return ""
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}; run the command as its owner") from None
    if not password.isalnum():
        raise UsageError(f"{path} is damaged; delete it, and run 'finality serve --local' to get a new one")
    return password.decode()


def client_login(password: str) -> dict[str, str]:
    """Return the settings of a Kafka client. There are none without a password."""
    if not password:
        return {}
    return {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": _USER,
        "sasl.password": password,
    }


def broker_login(password: str, listeners: Iterable[str]) -> dict[str, str]:
    """Return the broker settings that require the password on all these listeners, including the internal ones."""
    if not password:
        return {}
    names = list(listeners)
    login = f'{_MODULE} required username="{_USER}" password="{password}" user_{_USER}="{password}";'
    return {
        "listener.security.protocol.map": ",".join(f"{name}:SASL_PLAINTEXT" for name in names),
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": login for name in names},
    }
