"""What `finality serve` runs for a configuration and a role, and the table of components behind it."""

from __future__ import annotations

import signal
import sys

import msgspec
import pytest

from finality.components.serve.components_by_role import choose_replica, choose_site, select, tasks_of
from finality.components.serve.site_role import Kind, Role
from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.core.log.accept_input import Home
from finality.core.names import Names
from finality.kafka.setup.permissions import rights_of
from finality.settings import Context
from serve.served import OPTIONS, Served
from support.cases.running import Running
from support.command import finality

SITE = {"kafka": {"bootstrap.servers": "127.0.0.1:1"}}
BASE = ["ingest", "reconciler", "projector", "api", "validator"]


def configured(**tables):
    return msgspec.convert({"sites": {"primary": SITE}, "path": "f.toml", **tables}, Context)


@pytest.mark.parametrize(
    ("tables", "more"),
    [
        ({}, []),
        ({"sites": {"primary": SITE, "dr": SITE}}, ["copier"]),
        ({"actions": {"folder": "actions"}}, []),
        ({"archive": {"location": "archive"}}, ["archive"]),
        ({"collectors": {"hpc": {"kind": "slurm"}}}, ["collector"]),
        ({"kubernetes": {"enabled": True}}, ["kubernetes"]),
        ({"actions": {"commands": ["/bin/true"]}}, ["executor"]),
        ({"fleets": {"a": {}}}, ["scaler"]),
        ({"fleets": {"a": {"command": ["work"]}}}, ["fleet"]),
    ],
)
def test_the_configuration_turns_components_on(tables, more):
    assert sorted(select(configured(**tables), ())) == sorted(BASE + more)


def test_only_takes_lists_and_both_names_of_the_voter():
    assert select(configured(), ["api, standby", "reconciler"]) == ["reconciler", "api"]


@pytest.mark.parametrize(
    ("role", "wanted"),
    [
        (Role(Kind.ACTIVE, 1), ["ingest", "reconciler", "projector"]),
        (Role(Kind.ACTIVE, 1, 2), ["ingest", "ingest<dr", "reconciler", "projector"]),
        (Role(Kind.TAKING_OVER, 1, 2, Home("dr", 1)), ["ingest", "ingest<dr", "reconciler", "projector", "copier<dr"]),
        (Role(Kind.STANDBY, 1, 2, Home("dr", 1)), ["ingest", "ingest<dr", "reconciler", "projector", "copier<dr"]),
        (Role(Kind.HANDING_OVER, 1, 2), ["ingest", "ingest<dr", "reconciler", "projector"]),
        (Role(Kind.ARCHIVE, 1, 2), []),
    ],
    ids=lambda value: value.kind.name if isinstance(value, Role) else "",
)
def test_each_role_has_its_components(role, wanted):
    context = configured(sites={"primary": SITE, "dr": SITE})
    tasks = tasks_of(role, select(context, ()), context, "primary")
    assert [f"{task.component}<{task.origin}".rstrip("<") for task in tasks] == [*wanted, "api", "validator"]


def test_a_new_topic_generation_restarts_the_engine_but_not_the_dashboard():
    old, new = (set(tasks_of(Role(Kind.ACTIVE, generation), BASE, configured(), "primary")) for generation in (1, 2))
    assert {task.component for task in old & new} == {"api", "validator"}


def test_site_and_replica_need_an_option_only_if_there_is_a_choice():
    assert choose_site(configured(sites={"east": SITE}), "") == "east"
    with pytest.raises(UsageError, match="--site east or --site west"):
        choose_site(configured(sites={"east": SITE, "west": SITE}), "")
    assert choose_replica(configured(sites={"a": SITE | {"voters": ["r0"]}}), "a", "", BASE) == "r0"
    three = configured(sites={"a": SITE | {"voters": ["x", "y", "z"]}})
    with pytest.raises(UsageError, match="--replica"):
        choose_replica(three, "a", "", BASE)
    assert choose_replica(three, "a", "y", BASE) == "y"
    assert choose_replica(three, "a", "", ["api"]) == "x"


def test_the_kafka_user_of_serve_has_exactly_the_permissions_of_its_components():
    def granted(sections):
        rights = {right for section in sections for right in rights_of(section, Names())}
        wide = [right for right in rights if right.is_prefix]
        return {
            right
            for right in rights
            if not any(
                right != other and right.name.startswith(other.name) and right[::3] == other[::3] for other in wide
            )
        }

    served = [row for name, row in COMPONENTS.items() if name != "learner"]
    assert granted(["serve"]) == granted([section for row in served for section in row.permissions])


@pytest.mark.parametrize(
    ("words", "more", "line"),
    [
        (["--only", "injest"], "", "did you mean 'ingest'?"),
        (["--only", "copier"], "", "needs a second site"),
        (["--slot", "2/2"], "", "slot '2/2': write k/n"),
        (["--only", "scaler"], "", "[fleets.NAME]"),
        (["--only", "api", "--grpc-listen", "9"], "", "--grpc-listen needs the validator"),
        (["--scaler-listen", "nowhere"], "", "--scaler-listen 'nowhere'"),
        (["--tls-cert", "a.pem"], "", "--tls-key"),
        (["--local"], "", "or omit --local"),
        ([], '[actions]\ncommands = ["/bin/true"]\nfolder = "."\nca_file = "f.toml"\n', "actions.ca_file"),
    ],
)
def test_bad_options_are_rejected_in_one_line_before_anything_starts(tmp_path, words, more, line):
    (tmp_path / "f.toml").write_text(f'[sites.primary]\nkafka = {{"bootstrap.servers" = "127.0.0.1:1"}}\n{more}')
    done = finality("--config", "f.toml", "serve", *words, folder=tmp_path)
    assert done.code == 2, done
    assert len(done.err.splitlines()) == 1, done
    assert line in done.err
    assert [path.name for path in tmp_path.iterdir()] == ["f.toml"]


@pytest.mark.slow
def test_serve_waits_for_an_unreachable_kafka_survives_a_hangup_under_nohup_and_stops_on_sigterm(tmp_path):
    (tmp_path / "f.toml").write_text('[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n')
    command = ["nohup", sys.executable, "-m", "finality", "--config", "f.toml", "serve", "--only", "ingest", *OPTIONS]
    site = Served(Running("serve", command, tmp_path / "log", tmp_path, fresh=True))
    try:
        assert "127.0.0.1:1" in site.logs("waiting")["message"]
        site.process.signal(signal.SIGHUP)
        site.logs("settings_unchanged")
        assert [site.page(path)[0] for path in ("/livez", "/readyz")] == [200, 503]
        site.process.signal(signal.SIGTERM)
        site.process.assert_exits(0)
    finally:
        site.process.kill()
