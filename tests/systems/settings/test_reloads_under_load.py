"""Good and bad reloads of one `finality serve`, while jobs arrive and alerts open."""

import json
import signal
import socket
import ssl
import time
from functools import partial
from itertools import count
from pathlib import Path

import pytest

from serve.served import request
from support.command import faults_of
from support.waiting import until
from support.web.alert_receivers import PagerDutyServer

KEY = "0123456789abcdef" * 2
QUICK = '[reload]\nprobe = "2s"\n'


def document(kind, name, spec):
    return json.dumps({"apiVersion": "finality.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})


def plugin(name, kind, more="", **settings):
    rows = "".join(f'settings.{key} = "{value}"\n' for key, value in settings.items())
    return f'[plugins.{name}]\nkind = "{kind}"\n{more}\n{rows}'


def contracts(site, names, **spec):
    (site.folder / "contracts").mkdir(exist_ok=True)
    for name in names:
        text = document("StatefulJob", name, {"selector": {"kind": name}, "settle": "none", **spec})
        (site.folder / "contracts" / f"{name}.json").write_text(text)
    site.command("contracts", "apply", "contracts")


def fail(site, contract):
    site.send("canonical", {"job": f"default/canonical/test/{contract}/1", "phase": "FAILED"})


def rebuilt(served, service):
    return len(served.events("running", service=service))


@pytest.fixture
def pager():
    server = PagerDutyServer(lambda: time.time_ns() // 10**6)
    yield server
    server.close()


def test_bad_reloads_keep_the_last_good_settings_and_lose_no_event_or_alert(site, pager):
    receiver = f'[alerts.receivers.oncall]\nkind = "pagerduty"\nurl = "{pager.url}"\nkey_file = "oncall.key"\n'
    good = QUICK + receiver + plugin("troubled-source", "source")
    site.files["oncall.key"] = KEY
    site.set_up(good)
    served = site.start("serve", "--listen", "127.0.0.1:0")
    served.runs("ingest", "reconciler", "projector", "api", "validator")
    contracts(site, [f"c{number}" for number in range(8)])
    site.begin_load()
    failing = (f"c{number}" for number in count())
    records = count()

    def through_the_plugin():
        ident = str(next(records))
        site.send("troubled-source", {"id": ident})
        site.jobs.add(f"default/troubled-source/default/run/{ident}")
        time.sleep(0.2)

    def bad(tables, result, meanwhile=through_the_plugin):
        """One alert opens at the moment of each reload."""
        fail(site, next(failing))
        text = site.reloads(served, tables, result, meanwhile)
        assert [value for _, value in served.metric("finality_settings_reload_failed")] == [1]
        return text

    assert "finality.toml:2: not valid TOML" in bad("[reload\n", "rejected")
    site.login = site.secured.login("a", "wrong-kafka-password")
    assert "check user, password" in bad(good, "rejected")
    site.login = site.secured.login("a")
    site.redis_password = "wrong-redis-password"
    assert "password" in bad(good, "rejected")
    site.redis_password = "first-password"
    broken = QUICK + receiver + plugin("troubled-source", "source", start="raise", token="plugin-token")
    assert "plugin troubled-source: RuntimeError" in bad(broken, "rejected")
    assert [rebuilt(served, name) for name in ("ingest", "reconciler", "validator")] == [1, 1, 1]

    broken = QUICK + receiver + plugin("troubled-source", "source", call="raise")
    assert "plugin troubled-source: RuntimeError" in bad(broken, "rolled_back")
    until(lambda: len(pager.open) == 5, lambda: f"five alerts: {pager.notifications}")

    site.files["oncall.key"] = "wrong-receiver-key"
    sent = []

    def one_alert_with_the_new_key(before=rebuilt(served, "validator")):  # noqa: B008
        if rebuilt(served, "validator") > before and not sent:
            sent.append(fail(site, next(failing)))

    slow = good.replace("2s", "60s")
    assert "receiver oncall does not accept alerts" in bad(slow, "rolled_back", one_alert_with_the_new_key)
    assert served.events("alert_refused")
    until(lambda: len(pager.open) == 7, lambda: f"seven alerts: {pager.notifications}, {served.process}")

    status = until(lambda: "receiver" in str((found := site.status())["problems"]) and found, "the failed reload")
    assert faults_of("site-status", {"sites": [status]}) == []
    assert "runs on its last good settings" in site.command("site", "status", code=1).err
    site.files["oncall.key"] = KEY
    site.reloads(served, good, "unchanged")
    assert [value for _, value in served.metric("finality_settings_reload_failed")] == [0]

    site.lost_nothing()
    assert [kind for kind, _ in pager.notifications] == ["opened"] * 7
    assert rebuilt(served, "reconciler") == 1
    check_the_trail(site, served.process.output + str(status))


def check_the_trail(site, shown):
    trail = site.command("audit", "--kind", "setting", "--json").out
    assert trail.count('"rejected: ') == 4
    assert trail.count('"rolled back: ') == 2
    assert "sites.primary.kafka.sasl.password" in trail
    for secret in (KEY, "wrong-kafka", "wrong-redis", "wrong-receiver", "first-password", "plugin-token", "a-secret"):
        assert secret not in trail + shown


def issue_certificate(site):
    files = site.secured.authority.issue("api")
    site.files |= dict(zip(("tls.crt", "tls.key"), map(Path.read_text, files), strict=True))


def example_plugins(folder, more=""):
    tables = plugin("backups", "source", more) + plugin("spool", "target", more, folder=folder / "spool")
    tables += plugin("logbook", "receiver", more, path=folder / "alerts.ndjson")
    return f'{QUICK}{tables}[alerts.receivers.book]\nkind = "plugin"\nplugin = "logbook"\n'


def test_good_reloads_rotate_credentials_and_turn_plugins_on_and_off(site):
    issue_certificate(site)
    site.set_up(QUICK)
    site.login = {"bootstrap.servers": site.secured.open_address}  # This user may create the topic of a plugin.
    site.write(QUICK)
    tls = ("--tls-cert", str(site.volume / "tls.crt"), "--tls-key", str(site.volume / "tls.key"))
    served = site.start("serve", "--listen", "127.0.0.1:0", "--scaler-listen", "127.0.0.1:0", *tls)
    base = ("ingest", "reconciler", "projector", "api", "validator")
    served.runs(*base)
    contracts(site, ["run"], selector={"source": "backups"}, compensations=[{"on": "VIOLATED", "action": "again"}])
    contracts(site, ["nightly"])
    site.begin_load()

    port = int(served.url.rpartition(":")[2])

    def connects():
        socket.create_connection(("127.0.0.1", port), 5).close()

    issue_certificate(site)
    assert "tls.cert" in site.reloads(served, QUICK, "reloaded", connects)
    assert ssl.get_server_certificate(("127.0.0.1", port), timeout=60) == site.files["tls.crt"]

    (spool := site.folder / "spool").mkdir()
    logbook = site.folder / "alerts.ndjson"
    call = {"plugin": {"name": "spool", "arguments": {"backup": "${id}"}}, "rerun": False}
    site.files["actions/again.json"] = document("Action", "again", call)
    plugins = partial(example_plugins, site.folder)
    site.reloads(served, plugins() + "[fleets.etl]\nmin_workers = 3\n", "reloaded", connects)
    served.runs(*base, "executor", "scaler")
    action, site.files["actions/again.json"] = site.files["actions/again.json"], "{"
    assert "again.json" in site.reloads(served, plugins(), "rejected")
    site.send("backups", {"backup": "db-1", "status": "error", "bytes": 512})
    (written,) = until(lambda: list(spool.glob("*.json")), lambda: f"the action: {served.process}")
    assert json.loads(written.read_text()) == {"job": "default/backups/default/run/db-1", "backup": "db-1"}
    fail(site, "nightly")
    assert json.loads(until(logbook.read_text, "the alert").splitlines()[0])["type"] == "finality.alert.opened"
    assert ("backups", 512) in [(row["plugin"], value) for row, value in served.metric("finality_plugin_value")]

    site.files["actions/again.json"] = action
    site.reloads(served, plugins("enabled = false"), "reloaded")
    served.runs(*base, "executor")
    assert served.metric("finality_plugin_up") == []
    site.send("backups", {"backup": "db-2", "status": "ok"})
    until(lambda: "PLUGIN_UNAVAILABLE" in site.command("dead-letters", "list", "--json").out, "the dead letter")
    site.reloads(served, plugins(), "reloaded")
    site.command("dead-letters", "replay", "--code", "PLUGIN_UNAVAILABLE")
    site.jobs.add("default/backups/default/run/db-2")

    text = site.reloads(served, 'log_level = "debug"\nmax_source_lag_s = 31\n' + plugins(), "reloaded", hang_up=True)
    assert text == "reloaded log_level; rebuilt no component"
    assert served.logs("restart_needed")["settings"] == ["max_source_lag_s"]
    until(lambda: "restart for 1 setting: max_source_lag_s" in site.command("site", "status").out, "the status")
    assert rebuilt(served, "reconciler") == 1

    site.lost_nothing(dead_letters=1)
    served.process.signal(signal.SIGTERM)
    served.process.assert_exits(0)
    assert site.status()["processes"] == []


def test_rotated_passwords_replace_every_connection(site):
    site.set_up(QUICK)
    served = site.start("serve", "--listen", "127.0.0.1:0")
    served.runs("ingest", "reconciler", "projector", "api", "validator")
    site.begin_load()
    site.redis.admin().execute_command("ACL", "SETUSER", "site", ">second-password")
    site.login = site.secured.login("b")
    site.redis_password = "second-password"
    sizes = []

    def post(numbers=count()):  # noqa: B008
        job = f"posted/canonical/test/run/{next(numbers)}"
        if request(f"{served.url}/api/v1/events/canonical", {"job": job, "phase": "SUCCEEDED"})[0] == 202:
            site.jobs.add(job)

    for user in "ba":
        site.login = site.secured.login(user)
        assert "rebuilt ingest, reconciler" in site.reloads(served, QUICK, "reloaded", post)
        sizes += [value for _, value in served.metric("process_open_fds")]
    # The shared clients of the old login stay open for five seconds after their last use.
    until(lambda: served.metric("process_open_fds")[0][1] < sizes[0] + 25, "the release of the old connections")

    site.redis.admin().execute_command("ACL", "SETUSER", "site", "<first-password")
    site.redis.admin().execute_command("CLIENT", "KILL", "USER", "site")
    site.admin.write_text(site.text(QUICK, {"bootstrap.servers": site.secured.open_address}))
    post()
    site.lost_nothing()
    assert site.command("audit", "--kind", "setting", "--json").out.count('"reloaded"') == 2

    served.process.stop()
    site.write("max_source_lag_s = 45\n" + QUICK)
    site.start("serve", "--listen", "127.0.0.1:0")
    until(lambda: "max_source_lag_s" in site.command("audit", "--json").out, "the difference from the last start")
