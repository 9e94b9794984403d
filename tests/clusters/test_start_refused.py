"""A service that cannot do its work says so when it starts, and names what is missing."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from clusters.secured import Secured
from finality.kafka.setup.acls import Grant, add_missing
from finality.kafka.setup.permissions import Right, rights_of
from support.cases.fault_case import Case

pytestmark = pytest.mark.release
LESS: dict[str, tuple[str, str, Callable[[Right], bool], str]] = {  # user, service, the right that it lacks, words
    "source topics": ("a", "ingest", lambda right: ".raw." in right.name, "READ on topic {}.raw."),
    "writing the log": (
        "b",
        "reconciler",
        lambda right: right[3] == "WRITE" and "log" in right[1],
        "WRITE on topic {}.log",
    ),
    "transactions": (
        "c",
        "projector",
        lambda right: right.resource == "transactional_id",
        "transactional id {}.g1.proj",
    ),
    "groups": ("d", "learner", lambda right: right.resource == "group", "needs DESCRIBE on groups"),
}


def test_service_exits_at_startup_and_reports_a_missing_permission(secured: Secured, case: Callable[..., Case]) -> None:
    here = case()
    started = []
    for user, service, lacks, words in LESS.values():
        rights = [right for right in rights_of(service, here.site.names) if not lacks(right)]
        add_missing(here.kafka, [Grant(f"User:{user}", right) for right in rights])
        options = ", ".join(f'"{name}" = "{value}"' for name, value in secured.login(user).items())
        config = here.folder / f"{user}.toml"
        redis = f'redis = {{url = "{secured.stack.redis_url}"}}'
        config.write_text(f'namespace = "{here.namespace}"\n[sites.primary]\nkafka = {{{options}}}\n{redis}\n')
        started.append((here.launch(service, config=config), words.format(here.namespace)))
    for running, words in started:
        running.assert_exits(2)
        assert words in running.output, str(running)


def test_too_small_max_message_bytes_stops_ingest_at_startup(case: Callable[..., Case]) -> None:
    here = case()
    here.set_input("max.message.bytes", 1500)
    ingest = here.launch("ingest")
    ingest.assert_exits(2)
    assert "accepts records of up to 1500 bytes" in ingest.output
    assert "max.message.bytes" in ingest.output


def test_command_on_an_uninitialized_site_suggests_setup_apply(case: Callable[..., Case]) -> None:
    here = case()
    path = here.folder / "other.toml"
    path.write_text(here.config.read_text().replace(here.namespace, f"{here.namespace}.other"))
    command = here.finality("jobs", "list", config=path)
    command.assert_exits(2)
    assert "run `finality setup apply`" in command.output
