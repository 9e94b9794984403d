"""What a drill writes for its services, and what it refuses on servers of others."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.features.drills.identity import address_of
from finality.features.drills.scenario import read_scenario
from finality.features.drills.servers import clusters, config_text
from finality.features.drills.stack_servers import seen_from
from finality.settings import Context, load_context

TEXT = """
namespace = "acme"
[sites.eu.kafka]
"bootstrap.servers" = "127.0.0.1:1"
"sasl.password" = 'a "quoted" \\ word ü 😀'
[sites.eu.redis]
url = "redis://127.0.0.1:2/0"
ca_file = "ca.pem"
[sites.us]
kafka = {"bootstrap.servers" = "127.0.0.1:3"}
keys = {r1 = "00"}
[sources.slurm]
zone = "Europe/Berlin"
"""


def written(path: Path, text: str) -> Context:
    path.write_text(text, "utf-8")
    return load_context(str(path))


def test_a_written_configuration_round_trips(tmp_path: Path) -> None:
    first = written(tmp_path / "a.toml", TEXT)
    again = written(tmp_path / "b.toml", config_text(first))
    assert msgspec.structs.replace(again, path=first.path) == first


def test_a_drill_has_its_own_voters_and_uses_absolute_paths(tmp_path: Path) -> None:
    real = written(tmp_path / "a.toml", TEXT)
    with clusters(tmp_path / "runs", "acme-drill-1", read_scenario("planned").scenario, real, "us") as ground:
        place = ground.place
        assert place.first == "us"
        assert place.second == "eu"
        assert place.context.namespace == "acme-drill-1"
        for site in ("eu", "us"):
            own = load_context(str(place.config_at(site)))
            assert place.config_at(site).stat().st_mode & 0o077 == 0
            assert own.site("eu").redis.ca_file == str(tmp_path / "ca.pem")
            assert own.site("us").keys == {}
            assert own.sources["google-borg"].tenant == "drill"
    assert not place.folder.exists()


def test_a_drill_does_not_use_the_configured_witness(tmp_path):
    more = '[sites.us.redis]\nurl = "redis://127.0.0.1:4/0"\n[failover]\nwitness = {url = "redis://127.0.0.1:5/0"}\n'
    real = written(tmp_path / "a.toml", TEXT + more)
    assert real.failover.is_on
    with clusters(tmp_path / "runs", "acme-drill-1", read_scenario("planned").scenario, real, "us") as ground:
        assert not any(load_context(str(ground.place.config_at(site))).failover.is_on for site in real.sites)


def test_a_site_reaches_only_the_servers_outside_it_through_proxies(tmp_path):
    text = TEXT.replace("sites.eu", "sites.primary").replace("sites.us", "sites.dr")
    kafka = {("primary", "dr"): SimpleNamespace(port=11), ("dr", "primary"): SimpleNamespace(port=12)}
    routes = [("primary", "dr"), ("primary", "witness"), ("dr", "primary"), ("dr", "witness")]
    redis = {route: SimpleNamespace(port=port) for port, route in enumerate(routes, 21)}
    seen = seen_from("primary", written(tmp_path / "a.toml", text), kafka, redis)
    assert [row.kafka["bootstrap.servers"] for row in seen.sites.values()] == ["127.0.0.1:1", "127.0.0.1:11"]
    assert [row.redis.url for row in seen.sites.values()] == ["redis://127.0.0.1:2/0", "redis://127.0.0.1:21/0"]
    assert seen.failover.witness.url == "redis://127.0.0.1:22/0"


@pytest.mark.parametrize(
    "url",
    [
        "rediss://db:6380/1",
        "rediss://ada:secret@db:6380/1",
        "rediss://:se@cr/et@db:6380/1",
        "rediss://:se?cret@db:6380/1",
        "rediss://db:6380/1?password=secret",
    ],
)
def test_a_report_has_no_credentials_in_its_addresses(url):
    assert address_of(url) == "rediss://db:6380/1"


def test_an_option_with_an_at_sign_is_not_mistaken_for_the_address():
    assert "cret" not in address_of("redis://db/0?password=se@cret")


@pytest.mark.parametrize("name", ["network-cut", "redis-emptied", "site-lost", "witness-lost"])
def test_a_destructive_scenario_needs_its_own_servers(tmp_path: Path, name: str) -> None:
    real = written(tmp_path / "a.toml", TEXT)
    with (
        pytest.raises(UsageError, match="add --stack"),
        clusters(tmp_path / "runs", "acme-drill-1", read_scenario(name).scenario, real, "us"),
    ):
        pass
