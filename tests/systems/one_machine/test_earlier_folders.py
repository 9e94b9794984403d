"""The folder of each earlier release that had `serve --local` opens whole, and can be backed up and restored."""

import pytest

from serve.local_site import local_site, sign_in
from support.command import finality
from support.released_source import unpack_source

OLD = "acme/canonical/prod/nightly/1"
NEW = "acme/canonical/prod/nightly/2"
RELEASES = ("5c6b0b2b", "53d7e4ed", "13ee16f7", "17e79ca2")  # tests/serve has the last release.


@pytest.mark.parametrize("release", RELEASES)
def test_runs_of_an_earlier_release_survive_upgrade_and_restore(release, tmp_path):
    old, new, backup = (tmp_path / name for name in ("old", "new", "backup"))
    old.mkdir()
    new.mkdir()
    with local_site(old, tmp_path, source=unpack_source(release, tmp_path)) as site:
        site.send(OLD, "FAILED")
        site.shows(OLD, "VIOLATED")
    with local_site(old, tmp_path, "--private") as site:
        sign_in(site, old)
        site.shows(OLD, "VIOLATED")
        assert finality("backup", backup, folder=old).code == 0
    token = site.token
    assert finality("verify", "--archive", backup, folder=new).code == 0
    assert finality("restore", backup, "--old-site-stopped", folder=new).code == 0
    with local_site(new, tmp_path) as site:
        site.token = token
        site.send(NEW, "SUCCEEDED")
        site.shows(NEW, "SATISFIED")
        site.shows(OLD, "VIOLATED")
