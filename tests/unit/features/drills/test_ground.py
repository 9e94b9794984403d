"""What a drill writes for its services, and what it refuses on servers of others."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.features.drills.scenario import read_scenario
from finality.features.drills.servers import clusters, config_text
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


@pytest.mark.parametrize("name", ["network-cut", "redis-emptied"])
def test_a_destructive_scenario_needs_its_own_servers(tmp_path: Path, name: str) -> None:
    real = written(tmp_path / "a.toml", TEXT)
    with (
        pytest.raises(UsageError, match="add --stack"),
        clusters(tmp_path / "runs", "acme-drill-1", read_scenario(name).scenario, real, "us"),
    ):
        pass
