"""Under Object Lock in a real MinIO, a deleted or replaced file is reported. This needs no Kafka."""

import pytest
from botocore.stub import Stubber

from finality.core.errors import UsageError
from finality.features.archive.bucket import BucketStore
from finality.options import ArchiveOptions
from support.command import finality
from support.servers.minio import running_minio
from unit.features.archive.test_archive_files import Archive

pytestmark = pytest.mark.release


def test_delete_markers_and_replacements(tmp_path):
    archive = Archive(tmp_path / "files")
    with running_minio(tmp_path, is_locked=True) as options:
        store = BucketStore(options)
        client = store._client
        rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
        client.put_object_lock_configuration(
            Bucket="audit", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
        )
        for file in [path for path in archive.folder.rglob("*") if path.is_file()] * 2:  # Retries are harmless.
            store.put(str(file.relative_to(archive.folder)), file.read_bytes())
        names = ("location", "endpoint", "region", "access_key_id", "secret_access_key")
        site = '[sites.here]\nkafka = {"bootstrap.servers" = "127.0.0.1:9"}\nredis = {url = "redis://127.0.0.1:9"}\n'
        config = tmp_path / "site.toml"
        config.write_text(site + "[archive]\n" + "".join(f'{name} = "{getattr(options, name)}"\n' for name in names))

        def run(*words):
            return finality("--config", config, *words, folder=tmp_path)

        def verify():
            done = run("verify", "--archive", options.location, "--json")
            assert done.document["ok"] == (done.code == 0), done
            return done.code == 0, [(row["path"], row["change"]) for row in done.document["versions"]["altered"]]

        assert verify() == (True, [])
        newest, oldest = (str(archive.file(*one).relative_to(archive.folder)) for one in (("log", -1), ("input", 0)))
        marker = client.delete_object(Bucket="audit", Key=f"finality/{newest}")["VersionId"]
        assert verify() == (False, [(newest, "deleted")])
        assert marker in run("archive", "status").err
        assert "1 deleted or replaced file" in run("archive", "restore").err
        client.delete_object(Bucket="audit", Key=f"finality/{newest}", VersionId=marker)

        original = store.get(newest)
        store.put(newest, b"other")
        assert verify() == (False, [(newest, "replaced")])
        store.put(newest, original)
        client.delete_object(Bucket="audit", Key=f"finality/{oldest}")
        assert verify() == (True, [(oldest, "expired")])


def test_a_missing_permission_and_cold_storage_get_their_own_advice():
    store = BucketStore(ArchiveOptions("s3://audit", "1s", "http://127.0.0.1:9", "us-east-1", "user", "password"))
    with Stubber(store._client) as server:
        server.add_client_error("list_object_versions", "AccessDenied", http_status_code=403)
        assert "s3:ListBucketVersions" in store.versions().unchecked
        server.add_client_error("get_object", "InvalidObjectState", http_status_code=403)
        with pytest.raises(UsageError, match="cold storage"):
            store.get("log/x")
