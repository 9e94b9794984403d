"""Checks that no Kafka or Redis user of the secured sites has another user's permissions.

Run it in the network namespace that has the sites' published ports. Its arguments are the folder of secrets, and a
folder with each Redis server's users as SITE.acl. It prints, as JSON, the number of attempts and those not denied.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import redis

from finality.core.names import Names
from finality.kafka.setup.permissions import services
from finality.settings import Context, load_context
from finality.site.setup import planned_topics
from support.engine import kafka_attempts, redis_attempts

AttemptResult = tuple[int, list[str]]


def passwords_of(path: Path) -> dict[str, str]:
    """Parse lines of the form `USER PASSWORD`."""
    return dict(line.split() for line in path.read_text().splitlines())


def try_kafka(context: Context, site: str, passwords: dict[str, str]) -> Iterator[AttemptResult]:
    """Run the attempts of each service. Raises `KeyError` if a service has no user of its own."""
    topics = [row.name for row in planned_topics(context, 4)]
    for service in services():
        wanted = kafka_attempts.forbidden_operations(service, Names.of(context.namespace), topics)
        user = f"finality-{service}"
        options: dict[str, Any] = {
            **context.site(site).kafka,
            "sasl.username": user,
            "sasl.password": passwords[user],
            "log_level": 0,
        }
        found = [f"{site} {user}: {what}" for what in kafka_attempts.granted(options, wanted)]
        yield sum(map(len, wanted.values())), found


def try_redis(context: Context, site: str, passwords: dict[str, str], lines: str) -> Iterator[AttemptResult]:
    """Run the attempts of each user. The names in the ACL file have the form SITE.USER."""
    server = context.site(site).redis
    users = redis_attempts.users_of(lines)
    assert {user.name for user in users} == {f"{site}.{name}" for name in passwords}
    for user in users:
        password = passwords[user.name.removeprefix(f"{site}.")]
        client = redis.Redis.from_url(server.url, username=user.name, password=password, ssl_ca_certs=server.ca_file)
        yield 1, [f"{site} {user.name}: {what}" for what in redis_attempts.granted(client, user, users)]


def main(secrets: Path, users: Path) -> None:
    """Check both sites."""
    context = load_context(str(secrets / "host.toml"))
    results: list[AttemptResult] = []
    for site in context.sites:
        results += try_kafka(context, site, passwords_of(secrets / "kafka.users"))
        lines = (users / f"{site}.acl").read_text()
        results += try_redis(context, site, passwords_of(secrets / f"valkey-{site}.users"), lines)
    print(
        json.dumps(
            {"tried": sum(count for count, _ in results), "granted": [row for _, rows in results for row in rows]}
        )
    )


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
