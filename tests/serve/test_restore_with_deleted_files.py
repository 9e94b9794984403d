"""A restore refuses an archive with a deleted file, and restores the rest once the operator accepts the loss."""

import pytest

from finality.features.archive.bucket import BucketStore
from serve.own_topics import command
from serve.served import write_config
from support.command import finality
from support.servers.minio import running_minio

pytestmark = pytest.mark.release
EARLY, LATE = (f"acme/canonical/prod/run/{name}" for name in ("early", "late"))
SETTINGS = ("location", "endpoint", "region", "access_key_id", "secret_access_key")


def test_accepting_the_loss_restores_what_remains(serve, stack1, tmp_path):
    with running_minio(tmp_path, is_locked=True) as options:
        archive = "[archive]\n" + "".join(f'{name} = "{getattr(options, name)}"\n' for name in SETTINGS)
        config = write_config(tmp_path, stack1)
        client = BucketStore(options)._client
        files = []
        site = serve(config)
        site.logs("alerts_begin")
        writer = config.with_name("writer.toml")
        writer.write_text(config.read_text() + archive)
        for job in (EARLY, LATE):
            site.send(job, "SUCCEEDED")
            site.shows(job, "SATISFIED")
            command(writer, "archive", "write", "--once")
            files.append({row["Key"] for row in client.list_objects_v2(Bucket="audit")["Contents"]})
        serve.kill_all()
        newest = [name for name in files[1] - files[0] if "/log/" in name]
        assert newest, files
        for name in newest:
            client.delete_object(Bucket="audit", Key=name)

        (tmp_path / "new").mkdir()
        target = write_config(tmp_path / "new", stack1, more=archive)
        refused = finality("--config", target, "archive", "restore", folder=tmp_path)
        assert refused.code != 0, refused
        assert "deleted or replaced file" in refused.err, refused
        assert newest[0].partition("/")[2] in command(target, "archive", "restore", "--accept-deleted").err
        serve(target).logs("alerts_begin")
        assert command(target, "jobs", "show", EARLY, "--json").out.count("SATISFIED")
