"""A local site warns before its disk is full, names the full disk, and resumes when there is space again."""

import os
import shutil
from contextlib import suppress

from serve.local_site import local_site
from serve.served import request
from support.waiting import until
from support.web.alert_receivers import SECRET

BEFORE = "acme/canonical/prod/nightly/1"
AFTER = "acme/canonical/prod/nightly/2"


def test_full_disk_raises_an_alert_and_the_site_resumes_afterwards(disk, hook, tmp_path):
    settings = disk.folder / "finality.toml"
    receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
    settings.write_text(f'{receiver}causes = ["SYSTEM"]\n')
    settings.chmod(0o600)

    def await_alert(text):
        until(lambda: text in str(hook.bodies), lambda: f"{text!r} in {hook.bodies}", timeout_s=300)

    with local_site(disk.folder, tmp_path) as site, (disk.folder / "filler").open("wb", buffering=0) as filler:
        site.send(BEFORE, "SUCCEEDED")
        url = f"{site.url}/api/v1/events/canonical"
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.folder).free - 30 * 10**6)
        await_alert(f"the disk of {disk.folder}/.finality has less than")
        assert "is full," not in str(hook.bodies)

        filler.seek(0, os.SEEK_END)

        def is_refusing():
            with suppress(OSError):
                while True:
                    filler.write(bytes(1_024))
            status = request(url, {"job": BEFORE, "phase": "SUCCEEDED", "labels": {"pad": "x" * 200}})[0]
            assert status in (202, 503)
            return status == 503

        until(is_refusing, "the API to refuse reports")
        await_alert(f"the disk of {disk.folder}/.finality is full")
        assert "the network" not in str(hook.bodies)

        filler.truncate(0)
        event = {"job": AFTER, "phase": "SUCCEEDED"}
        until(lambda: request(url, event)[0] == 202, lambda: f"the site to resume: {site.process}", timeout_s=200)
        site.shows(AFTER, "SATISFIED")
        site.shows(BEFORE, "SATISFIED")
