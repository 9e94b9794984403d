"""`finality alerts test` through a real Alertmanager, which waits before it notifies anybody."""

from __future__ import annotations

import json
import shutil
from contextlib import closing, suppress
from urllib.request import urlopen

from finality.lab.stack.tcp_ports import choose_ports
from support.command import finality
from support.engine.installing import install_packages
from support.servers.environments import clean_variables
from support.systems.daemons import Daemons
from support.waiting import until
from support.web.raw_servers import RawServer


def test_the_test_alert_reaches_the_receiver_behind_alertmanager(tmp_path):
    (port,) = choose_ports(1)
    url = f"http://127.0.0.1:{port}"

    def is_ready():
        with suppress(OSError), urlopen(f"{url}/-/ready", timeout=5):
            return True
        return False

    with closing(RawServer()) as pager, closing(Daemons(tmp_path, clean_variables())) as daemons:
        receivers = [{"name": "pager", "webhook_configs": [{"url": pager.url}]}]
        (tmp_path / "routes.yaml").write_text(json.dumps({"route": {"receiver": "pager"}, "receivers": receivers}))
        if not shutil.which(program := "prometheus-alertmanager"):
            install_packages([program])
        options = ["--config.file=routes.yaml", "--storage.path=data", "--cluster.listen-address="]
        daemons.start("alertmanager", [program, *options, f"--web.listen-address=127.0.0.1:{port}"], is_ready)
        (tmp_path / "finality.toml").write_text(
            '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'
            f'[alerts.receivers.routed]\nkind = "alertmanager"\nurl = "{url}"\n'
        )
        assert finality("--config", "finality.toml", "alerts", "test", folder=tmp_path).code == 0
        until(lambda: pager.received, "the notification after the default group_wait of 30 s", patience_s=100)
    (alert,) = json.loads(pager.received[0].body)["alerts"]
    assert alert["status"] == "firing"
    assert alert["annotations"]["summary"].startswith("TEST, nothing is wrong")
