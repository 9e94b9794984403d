"""The store's retention, its limit for each tenant, several processes, a bucket, and its settings."""

import time

import pytest

from finality.cli import serve
from finality.core.errors import DependencyError, UsageError
from finality.features.run_output import writer
from finality.features.run_output.attempts import Attempt
from finality.features.run_output.cleanup import Cleanup
from finality.features.run_output.pieces import Piece, text_of
from finality.features.run_output.store import ROOT, OutputStore
from finality.features.scripts.output_capture import CapturedText
from finality.options import RedactOptions, RunOutputOptions, SourceOptions
from finality.settings import folder_context, local_context
from finality.sources.event_rules import RuleSettings
from support.servers.minio import running_minio
from support.waiting import until

DAY = 86_400 * 10**9
NOW = 1_000 * DAY
STACK = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:9"}\n'


@pytest.fixture
def store(tmp_path):
    return OutputStore(RunOutputOptions(str(tmp_path / "output"), retention_days=3, tenant_megabytes=1))


def key(run, tenant="acme"):
    return f"{tenant}/script/default/run/backup@{run}"


def add(store, job, text, at=NOW, is_pending=False):
    store.add(job, 0, [Piece(at, 0, text)], is_pending, at)


def read(store, job, now=NOW):
    return text_of(store.read(Attempt(1, job, 0, 0, "", True, True), now))[0]


def clean(store, now=NOW, find_run=lambda _: None):
    cleanup = Cleanup(store, find_run)
    cleanup.clean(ROOT, now)
    return +cleanup.removed


def test_an_expired_output_is_not_shown_and_is_deleted_with_its_folder(store, tmp_path):
    add(store, key(1), "old\n")
    add(store, key(2), "new\n", NOW + DAY)
    foreign = tmp_path / "output/runs/notes.txt"
    foreign.write_text("This is not an output.")
    assert [read(store, key(run), NOW + 3 * DAY) for run in (1, 2)] == ["", "new\n"]
    assert clean(store, NOW + 3 * DAY) == {"expired": 1}
    (file,) = tmp_path.glob("output/runs/*/*/*")
    assert len(list(tmp_path.glob("output/runs/*/*"))) == 1
    assert foreign.exists()
    assert [path.stat().st_mode & 0o077 for path in (file, tmp_path / "output")] == [0, 0]


def test_a_tenant_over_its_limit_loses_its_own_oldest_outputs(store):
    add(store, key(0, "beta"), "x" * 99_000)
    for run in range(1, 14):
        add(store, key(run), "x" * 99_000, NOW + run)
    assert clean(store) == {"limit": 3}
    assert [run for run in range(1, 14) if not read(store, key(run))] == [1, 2, 3]
    assert read(store, key(0, "beta"))


def test_undecided_runs_take_at_most_half_of_the_limit_even_without_the_job_index(store):
    def unavailable(_):
        raise DependencyError("the job index is unavailable")

    for run in range(20):
        add(store, key(run), "x" * 99_000, NOW + run, is_pending=run >= 5)
    clean(store, find_run=unavailable)
    assert [run for run in range(20) if read(store, key(run))] == [0, 1, 2, 3, 4, 15, 16, 17, 18, 19]


def test_the_output_of_a_run_that_was_never_reported_is_deleted_after_a_day(store):
    add(store, key(1), "lost\n", is_pending=True)
    assert (clean(store, NOW + DAY - 1), clean(store, NOW + DAY)) == ({}, {"expired": 1})


def test_two_processes_that_add_at_once_lose_and_repeat_nothing(store, tmp_path, monkeypatch):
    other = OutputStore(RunOutputOptions(str(tmp_path / "output")))
    add(store, key(1), "first\n")
    write = store.write
    monkeypatch.setattr(store, "write", lambda *more: (add(other, key(1), "second\n", NOW + 1), write(*more))[1])
    add(store, key(1), "third\n", NOW + 2)
    assert len(store.files(ROOT)) == 2
    assert read(store, key(1)) == "first\nsecond\nthird\n"
    add(other, key(1), "third\n", NOW + 2)
    assert len(store.files(ROOT)) == 1
    assert read(store, key(1)) == "first\nsecond\nthird\n"


def test_a_damaged_file_is_an_empty_output(store, tmp_path):
    add(store, key(1), "first\n")
    (tmp_path / "output" / store.files(ROOT)[0].path).write_bytes(b"\0\0")
    assert read(store, key(1)) == ""


def test_the_writer_applies_the_limit_by_itself(store):
    outputs = writer.OutputWriter(store, RuleSettings(), lambda _: None)
    for run in range(15):
        assert outputs.add(writer.Reported(key(run), 0, time.time_ns(), True, [CapturedText("x" * 99_000)]))
    until(lambda: ("finality_run_outputs_total", 15, ("stored",)) in map(tuple, outputs.metrics()), "the outputs")
    outputs.close()
    assert 900_000 < sum(file.size for file in store.files(ROOT)) <= 1_100_000


def test_a_site_that_drops_messages_keeps_no_output(tmp_path):
    dropping = RedactOptions(drop_messages=True)
    for rules in (RuleSettings(dropping), RuleSettings(sources={"canonical": SourceOptions(redact=dropping)})):
        assert writer.writer_for(RunOutputOptions(str(tmp_path)), rules, lambda _: None) is None


@pytest.mark.release
def test_a_bucket_works_like_a_folder(tmp_path):
    with running_minio(tmp_path) as bucket:
        login = {name: getattr(bucket, name) for name in ("endpoint", "region", "access_key_id", "secret_access_key")}
        store = OutputStore(RunOutputOptions(bucket.location, **login))
        add(store, key(1), "first\n")
        add(store, key(1), "second\n", NOW + 1)
        assert len(store.files(ROOT)) == 1
        assert read(store, key(1)) == "first\nsecond\n"
        assert (clean(store, NOW + 31 * DAY), store.files(ROOT)) == ({"expired": 1}, [])
        with pytest.raises(DependencyError, match=r"^the output in s3://absent: cannot list .* NoSuchBucket"):
            read(OutputStore(RunOutputOptions("s3://absent", **login)), key(1))


@pytest.mark.parametrize("is_new", [True, False])
def test_only_a_new_local_site_keeps_output_by_default(is_new, tmp_path, monkeypatch):
    def start(directory, *_, **__):
        (directory / "local").mkdir(parents=True, exist_ok=True)
        raise DependencyError("This test starts no servers.")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("finality.components.serve.local_stack.local_stack", start)
    if not is_new:
        (tmp_path / ".finality/stack/local").mkdir(parents=True)
    for _ in range(2):
        with pytest.raises(DependencyError):
            serve._start_local(serve.ExitStack(), None, None, "", lambda: None)
        assert folder_context(STACK)[0].run_output.location == (str(tmp_path / ".finality/output") if is_new else "")
    (tmp_path / "off.toml").write_text('run_output.location = ""')
    assert local_context("off.toml", STACK).run_output.location == ""


@pytest.mark.parametrize(
    "line", ['location = "gs://a"', 'location = "s3://"', "retention_days = 0", 'access_key_id = "a"', 'endpoint = "a"']
)
def test_a_bad_setting_is_named(line, tmp_path):
    (tmp_path / "site.toml").write_text(f"[run_output]\n{line}")
    with pytest.raises(UsageError, match=rf"site\.toml.*run_output\.{line.split()[0]}"):
        local_context(str(tmp_path / "site.toml"), STACK)
