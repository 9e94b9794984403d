"""`docs/reference/CONFIGURATION.md` lists every setting, with its default and an example that the loader takes.

Its complete example is started in `tests/manual/test_configuration_page.py`.
"""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest

from finality.kafka.client.connection import KafkaSettings
from finality.settings import load_context
from manual.generated.settings import defaults, setting_of
from support.configuration_page import EXAMPLE, LOGIN, SETTINGS

PAGE = "docs/reference/CONFIGURATION.md"
MAIL = 'alerts.receivers.mail.kind = "email"\nalerts.receivers.mail.url = "smtp://mail.example.com"'
COLLECTORS = """collectors.hpc.kind = "slurm"
alerts.receivers.book.kind = "plugin"
sites.dr.kafka = {"bootstrap.servers" = "kafka-dr:9092"}
sites.dr.redis.url = "redis://redis-dr:6379/0"
collectors.lab.kind = "temporal"
collectors.lab.url = "https://temporal.example.com"
"""


def test_every_setting_is_documented_with_its_default() -> None:
    known = dict(defaults())
    assert {"namespace", "sites.SITE.redis.url", "sources.SOURCE.zone"} <= known.keys()
    assert {setting_of(line): default for line, default in SETTINGS} == known, f"{PAGE}: one line for each setting"
    assert len(SETTINGS) == len(known)


@pytest.mark.parametrize(
    "text",
    [EXAMPLE, LOGIN, "\n".join([*(line for line, _ in SETTINGS), MAIL, COLLECTORS])],
    ids=["whole", "login", "lines"],
)
def test_documented_examples_load(text: str, tmp_path: Path) -> None:
    file = tmp_path / "finality.toml"
    file.write_text(text)
    context = load_context(str(file))
    for site in context.sites.values():
        assert KafkaSettings.of(site.kafka).servers


def test_complete_example_covers_every_top_level_key_and_two_sites() -> None:
    document = tomllib.loads(EXAMPLE)
    assert document.keys() == {path.partition(".")[0] for path, _ in defaults()}
    assert len(document["sites"]) == 2
