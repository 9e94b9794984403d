"""An action that starts no rerun does not keep its job waiting."""

from contextlib import closing

import pytest

from finality.features.actions.action_request import Order
from finality.features.actions.request_history import orders_in
from finality.features.actions.same_work import is_rerun
from support.api.order_case import ExecutorCase, action_of, enqueue_request

JOB = "acme/canonical/prod/run/1"


def test_an_action_that_starts_no_rerun_ends_the_wait_and_is_not_repeated(tmp_path):
    ticket = action_of(f"{{rerun: false, command: {{run: [sh, -c, 'echo >> {tmp_path}/tickets']}}}}")
    with closing(ExecutorCase(ticket, commands=("sh",))) as case:
        executor = case.begin()
        for number in (1, 2):
            ident = enqueue_request(case, number, job=JOB, attempt=number)
            case.run(executor, len(case.results) + 1)
            assert case.results[-2:] == [(ident, True), (ident, False)]
            assert orders_in(case.notes.notes, case.now)[ident].state == "done"
        assert (tmp_path / "tickets").read_text() == "\n"


def test_a_success_then_a_failure_result_ends_the_wait_with_the_breaker_closed(watched):
    site = watched(db={"compensations": [{"on": "VIOLATED", "action": "ticket", "breaker": 2}]})
    for _ in range(4):
        job = site.run("db", "FAILED").job
        request = site.parts[0].fold.state.jobs[job].extra.command
        for is_ok in (True, False):
            site.event({"job": job, "answers": {"command": request, "ok": is_ok}})
        assert site.jobs.job(job).run.outcome == "VIOLATED"


TRIGGER = "airflow: {url: 'http://127.0.0.1/', token: {env: TOKEN}, trigger: {dag: %s}}"


@pytest.mark.parametrize(
    ("spec", "kind", "name", "wanted"),
    [
        (TRIGGER % "nightly", "run", "prod.nightly", True),
        (TRIGGER % "nightly", "run", "nightly", True),
        (TRIGGER % "nightly", "task", "prod.nightly.load", True),
        (TRIGGER % "cleanup", "task", "prod.nightly.cleanup", False),
        (TRIGGER % "nightly", "run", "prod.before-nightly", False),
        (TRIGGER % "nightly", "run", "", False),
        (TRIGGER % "cleanup" + ", rerun: true", "run", "prod.nightly", True),
        (TRIGGER % "nightly" + ", rerun: false", "run", "prod.nightly", False),
        ("kubernetes: {job: {metadata: {name: backup}}}", "job", "backup", True),
        ("kubernetes: {job: {metadata: {generateName: backup-}}}", "job", "backup", True),
        ("kubernetes: {job: {metadata: {name: 'clean-${name}'}}}", "job", "backup", False),
        ("kubernetes: {job: {spec: {}}}", "job", "backup", False),
        ("kubernetes: {copy: true}", "job", "backup", True),
        ("slurm: {submit: [/jobs/train.sh]}", "job", "train.sh", True),
        ("slurm: {submit: [--partition=gpu, '/jobs/${name}.sh']}", "job", "train", True),
        ("slurm: {submit: [-p, gpu, FOLDER/submit.sh]}", "job", "train", True),
        ("slurm: {submit: [FOLDER/submit.sh]}", "job", "old", False),
        ("slurm: {submit: [cleanup.sh, '${name}']}", "job", "train", False),
    ],
)
def test_an_omitted_rerun_is_true_only_for_the_same_work(tmp_path, spec, kind, name, wanted):
    (tmp_path / "submit.sh").write_text("#!/bin/sh\n##SBATCH -J old\n#SBATCH --time=5 --job-name=train\n")
    action = action_of("{" + spec.replace("FOLDER", str(tmp_path)) + "}")
    order = Order("again", 1, ("c", "v"), "1", "id", f"acme/source/prod/{kind}/1", "1", name=name)
    assert is_rerun(action.spec, order) == wanted


@pytest.mark.parametrize(("series", "wanted"), [("prod/backup", True), ("prod/db-backup", False)])
def test_a_manifest_repeats_the_cronjob_of_its_name(series, wanted):
    action = action_of("{kubernetes: {job: {metadata: {generateName: backup-}}}}")
    job = "acme/kubernetes/prod/job/1"
    order = Order("again", 1, ("c", "v"), "1", "id", job, "1", name="backup-29000000", series=series)
    assert is_rerun(action.spec, order) == wanted
