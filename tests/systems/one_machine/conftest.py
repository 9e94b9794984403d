"""A small disk of the site's own, and a receiver for its alerts."""

import subprocess
import time
from contextlib import closing

import pytest

from support.web.alert_receivers import WebhookServer


class LoopDisk:
    """An ext4 file system on a loop device. Its file holds only what the kernel has written to the device."""

    def __init__(self, parent):
        self.folder = parent / "disk"
        self._image = parent / "disk.img"
        self.folder.mkdir()
        # The journal is committed by itself only after ten minutes, so that no test passes because of that.
        self._mount = ["mount", "-o", "loop,commit=600", self._image, self.folder]
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", self._image, "400M"], check=True, capture_output=True)
        subprocess.run(self._mount, check=True)

    def cut_power(self, kill):
        """Go back to what the device holds now. The caller has frozen its users, and `kill` ends them."""
        copy = self._image.with_suffix(".copy")
        subprocess.run(["cp", "--sparse=always", self._image, copy], check=True)
        kill()
        self.close()
        copy.replace(self._image)
        subprocess.run(self._mount, check=True)

    def close(self):
        subprocess.run(["umount", "--lazy", self.folder], check=True)


@pytest.fixture
def disk(tmp_path):
    with closing(LoopDisk(tmp_path)) as made:
        yield made
    (tmp_path / "disk.img").unlink()


@pytest.fixture
def hook():
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as server:
        yield server
