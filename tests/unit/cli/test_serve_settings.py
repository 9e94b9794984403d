"""`finality serve --local` reads `finality.toml` from its folder, and other commands follow the running server."""

from __future__ import annotations

import os
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest
from litestar import Litestar

from finality.api.http.error_responses import HANDLERS
from finality.api.http.serve import Server
from finality.api.routes.receivers import receiver_routes
from finality.cli import backup
from finality.core.errors import DependencyError, UsageError
from finality.features.archive.settings_copy import archived_settings
from finality.features.archive.store import FolderStore
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import CURRENT, LOCAL_OUTPUT, load_context, local_server
from finality.settings.local_server import recording, running_server
from finality.settings.local_settings import LocalSettings
from support.api.alert_case import KINDS, PATHS
from support.api.gate_case import GateCase
from support.command import finality

STACK = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'
SECOND = '[sites.main]\nkafka = {"bootstrap.servers" = "127.0.0.1:2"}\n'
FILE = Path("finality.toml")
DEFAULT = "1h"


class LocalSite:
    """The settings of a server, with the files that its stack would write."""

    def __init__(self):
        self.running = ExitStack()
        self.lines = []

    def start(self, config=None, stack=STACK):
        self.settings = LocalSettings(config, lambda *line: self.lines.append(line))
        self.settings.load()
        (CURRENT.parent / "local").mkdir(parents=True, exist_ok=True)
        for path in (CURRENT, CURRENT.parent / "local/context.toml"):
            path.write_text(stack)
        self.settings.attach(stack, self.running.enter_context(recording()))
        return self.settings.load()


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FINALITY_CONFIG", raising=False)
    monkeypatch.setattr(local_server, "_RELOAD_S", 0)
    site = LocalSite()
    with site.running:
        yield site


def write(text='[alerts]\nquiet = "5m"\n', mode=0o644, path=FILE):
    path.write_text(text)
    path.chmod(mode)


def test_the_file_is_used_from_when_it_appears_until_it_is_removed(site):
    first = site.start()
    assert first.alerts.quiet == DEFAULT, "the reloader watches this path"
    assert first.path == "finality.toml", "the reloader watches this path"
    write()
    assert load_context(None).alerts.quiet == DEFAULT, "the server has not read it yet"
    assert site.settings.load().alerts.quiet == load_context(None).alerts.quiet == "5m"
    assert load_context(None).sites == first.sites
    write('[alerts]\nquiet = "7m"\n')
    assert site.settings.load().alerts.quiet == "7m"
    FILE.unlink()
    assert load_context(None).alerts.quiet == site.settings.load().alerts.quiet == DEFAULT
    assert [line[:11] for line, _ in site.lines] == ["there is no", "using the s", "there is no"]


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda: write(mode=0o664), "chmod 600"),
        (lambda: write(mode=0o646), "chmod 600"),
        (lambda: write(f'[alerts]\nquiet = "5m"\n{STACK}'), "[sites]"),
        (lambda: write(f'[alerts]\nquiet = "5m"\n{SECOND}'), "empty [sites.primary]"),
        (lambda: os.mkfifo(FILE), "not a regular file"),
        (FILE.mkdir, "not a regular file"),
    ],
)
def test_an_unsuitable_file_is_ignored_with_one_warning(site, make, reason):
    make()
    assert site.start().alerts.quiet == load_context(None).alerts.quiet == DEFAULT
    ((line, is_warning),) = site.lines
    assert (reason in line, is_warning, running_server().problem) == (True, True, line)


@pytest.mark.parametrize("config", [None, "finality.toml"])
def test_an_empty_table_stands_for_the_local_site_beside_a_second_one(site, config):
    write(f"{SECOND}[sites.primary]\n")
    with pytest.raises(DependencyError, match="is not running in this folder"):
        load_context("finality.toml")
    served = site.start(config)
    assert [(name, row.kafka["bootstrap.servers"][-1]) for name, row in served.sites.items()] == [
        ("primary", "1"),
        ("main", "2"),
    ]
    assert load_context(None).sites == load_context("finality.toml").sites == served.sites


def test_messages_link_to_the_local_dashboard_unless_the_file_has_a_link(site):
    link = "https://jobs.example.com:8443"
    assert site.start(stack=f'{STACK}[alerts]\nlink = "{link}"\n').alerts.link == load_context(None).alerts.link == link
    write()
    assert site.settings.load().alerts.link == load_context(None).alerts.link == link
    write('[alerts]\nlink = "https://proxy.example.com"\n')
    assert site.settings.load().alerts.link == load_context(None).alerts.link == "https://proxy.example.com"


@pytest.mark.parametrize("words", [["serve", "--private"], ["serve", "--local-port", "9000"], ["backup", "copy"]])
def test_local_only_commands_and_options_require_a_local_site(site, tmp_path, words):
    refused = finality(*words, folder=tmp_path)
    assert refused.code == 2
    assert "--local" in refused.err
    assert list(tmp_path.iterdir()) == []


def test_an_unfinished_restore_is_not_replaced_by_an_empty_site(site, tmp_path):
    (tmp_path / ".finality/restoring").mkdir(parents=True)
    refused = finality("serve", "--local", folder=tmp_path)
    assert refused.code == 2, refused
    assert "restore into this folder is unfinished" in refused.err, refused
    assert not (tmp_path / ".finality/stack").exists()


def test_the_file_of_another_user_is_ignored(site, monkeypatch):
    write()
    monkeypatch.setattr(os, "geteuid", lambda: FILE.stat().st_uid + 1)
    assert site.start().alerts.quiet == DEFAULT
    assert "belongs to another user" in site.lines[0][0]


def test_file_that_becomes_world_writable_is_not_loaded(site):
    write()
    site.start()
    write('[alerts]\nquiet = "9m"\n', 0o666)
    assert load_context(None).alerts.quiet == DEFAULT
    with pytest.raises(UsageError, match="other users can write"):
        site.settings.load()


@pytest.mark.parametrize("is_option", [True, False])
def test_a_named_file_wins(site, monkeypatch, is_option):
    write()
    write('[alerts]\nquiet = "2m"\n', path=Path("own.toml"))
    if not is_option:
        monkeypatch.setenv("FINALITY_CONFIG", "own.toml")
    assert site.start("own.toml" if is_option else None).alerts.quiet == "2m"
    assert load_context(None, {}).alerts.quiet == "2m"
    assert load_context("finality.toml").alerts.quiet == "5m"


def test_commands_do_not_use_the_file_of_a_killed_server_or_for_another_stack(site):
    write()
    site.start()
    CURRENT.write_text(STACK.replace(":1", ":2"))
    assert load_context(None).alerts.quiet == DEFAULT
    CURRENT.write_text(STACK)
    record = CURRENT.parent / "local.server.json"
    left = record.read_bytes()
    site.running.close()
    record.write_bytes(left)
    assert load_context(None).alerts.quiet == DEFAULT


def test_a_command_waits_until_the_server_has_read_a_new_file(site, monkeypatch):
    site.start()
    time.sleep(0.05)  # File times are coarse.
    write()
    monkeypatch.setattr(local_server, "_RELOAD_S", 600)
    monkeypatch.setattr(local_server.time, "sleep", lambda _: site.settings.load())
    assert load_context(None).alerts.quiet == "5m"


def test_a_receiver_passes_its_test_only_once_the_server_has_it(site, tmp_path):
    loaded = [site.start()]
    gate = GateCase(is_local=True)
    app = Litestar(
        [receiver_routes(gate.gate, lambda: loaded[-1].alerts)], exception_handlers=HANDLERS, logging_config=None
    )
    slack = KINDS["slack"](lambda: time.time_ns() // 10**6)
    with closing(slack), closing(gate.gate), closing(Server(app, Address("127.0.0.1", 0))) as server:
        site.settings.record_url(f"http://{server.address}")
        for words in ([], ["chat"], ["#jobs"]):
            missing = finality("alerts", "test", *words, folder=tmp_path)
            assert missing.code == 2
            assert "create finality.toml" in missing.err
            assert "--api" not in missing.err
        write(f'[alerts.receivers.chat]\nkind = "slack"\nurl = "{slack.url}{PATHS.get("slack", "")}"\n', 0o664)
        loaded.append(site.settings.load())
        early = finality("--config", "finality.toml", "alerts", "test", "chat", folder=tmp_path)
        assert early.code == 2, early
        assert slack.requests == 0, early
        assert "chmod 600 finality.toml" in early.err
        FILE.chmod(0o600)
        loaded.append(site.settings.load())
        done = finality("alerts", "test", "chat", folder=tmp_path)
        assert done.code == 0, done
        assert [word for word, _ in slack.notifications] == ["opened", "resolved"], done
        assert "which uses the settings in finality.toml" in done.err
        write(f'[alerts.receivers.chat]\nkind = "slack"\nurl = "{slack.url}"\nkey = "xoxb-1"\nallow.acme = ["#jobs"]\n')
        loaded.append(site.settings.load())
        for words in ([], ["chat"]):
            bot = finality("alerts", "test", *words, folder=tmp_path)
            assert bot.code == 2, bot
            assert "finality alerts test '#jobs' --tenant acme" in bot.err, bot


def test_a_receiver_can_be_tested_without_a_token_for_a_server_that_requires_one(site, tmp_path):
    slack = KINDS["slack"](lambda: time.time_ns() // 10**6)
    write(f'[alerts.receivers.chat]\nkind = "slack"\nurl = "{slack.url}{PATHS.get("slack", "")}"\n')
    context = site.start()
    gate = GateCase(is_local=False)
    app = Litestar(
        [receiver_routes(gate.gate, lambda: context.alerts)], exception_handlers=HANDLERS, logging_config=None
    )
    with closing(slack), closing(gate.gate), closing(Server(app, Address("127.0.0.1", 0))) as server:
        site.settings.record_url(f"http://{server.address}")
        done = finality("alerts", "test", "chat", folder=tmp_path)
        assert done.code == 0, done
        assert [word for word, _ in slack.notifications] == ["opened", "resolved"], done
        assert "not the running server" in done.err, done
        assert "FINALITY_TOKEN" in done.err, done
        site.settings.record_reload_error("the kind apprise needs the extra 'apprise'")
        rejected = finality("alerts", "test", "chat", folder=tmp_path)
        assert rejected.code == 1, rejected
        assert "needs the extra" in rejected.err, rejected
        assert len(slack.notifications) == 2


@pytest.mark.parametrize("keeps_output", [True, False])
def test_a_restored_site_keeps_output_if_the_old_one_did(site, tmp_path, monkeypatch, capsys, keeps_output):
    """Stand-ins replace the archive's records and the local Kafka."""

    @contextmanager
    def empty_stack(folder, *_, **__):
        (folder / "local").mkdir(parents=True)
        (folder / "local/context.toml").write_text(STACK)
        yield SimpleNamespace(context_path=folder / "local/context.toml"), None

    monkeypatch.setattr(backup, "update_archive", lambda *_: SimpleNamespace(gaps=()))
    monkeypatch.setattr(backup, "restore_from", lambda *_: None)
    monkeypatch.setattr(backup, "describe_stream", lambda *_: {"partitions": [{"newest": 1}]})
    monkeypatch.setattr(backup.os, "umask", lambda _: 0)
    monkeypatch.setattr("finality.features.archive.restore.last_active", lambda _: [SimpleNamespace(site="primary")])
    monkeypatch.setattr("finality.components.serve.local_stack.local_stack", empty_stack)
    if keeps_output:
        LOCAL_OUTPUT.mkdir(parents=True)
    site.start()
    backup.backup(SimpleNamespace(obj={}), tmp_path / "backup")
    site.running.close()
    (tmp_path / "new").mkdir()
    monkeypatch.chdir(tmp_path / "new")
    backup.restore(SimpleNamespace(obj={}), tmp_path / "backup", old_site_stopped=True)
    assert bool(site.start().run_output.location) == keeps_output
    assert ("output of earlier runs" in capsys.readouterr().err) == keeps_output


@pytest.mark.parametrize("config", [None, "finality.toml"], ids=["found", "named"])
@pytest.mark.parametrize("moment", ["before", "during"])
def test_a_backup_keeps_the_last_version_that_the_server_accepted(site, tmp_path, monkeypatch, capsys, config, moment):
    """The server rejects the file before the command starts, or while the command waits for the reload."""

    def reject(*_):
        site.settings.record_reload_error("missing.key cannot be read")

    monkeypatch.setattr(backup, "update_archive", lambda *_: SimpleNamespace(gaps=()))
    monkeypatch.setattr(backup.os, "umask", lambda _: 0)
    write()
    accepted = FILE.read_bytes()
    site.start(config)
    context = SimpleNamespace(obj={"config": config})
    backup.backup(context, tmp_path / "backup")
    write('[alerts.receivers.hook]\nkind = "webhook"\nurl = "http://127.0.0.1:1"\nkey_file = "missing.key"\n')
    site.settings.load()
    if moment == "before":
        reject()
    else:
        monkeypatch.setattr(backup, "await_reload", reject)
    backup.backup(context, tmp_path / "backup")
    assert archived_settings(FolderStore(tmp_path / "backup")) == accepted
    assert "warning: missing.key cannot be read; the backup leaves out this version" in capsys.readouterr().err
