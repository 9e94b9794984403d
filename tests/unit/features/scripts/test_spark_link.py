"""When `finality exec` links a Spark application to its run, and when it warns instead."""

import os
import shlex
import subprocess
import sys
from contextlib import closing

import pytest

from finality.core.error_line import error_line
from finality.core.spark_launcher_ids import application_uuid, launcher_id, launcher_uuid
from finality.features.scripts.spark_link import link_spark
from support.api.intake_case import IntakeCase
from support.records.folded import folded

RUN_ID = "0123456789abcdef"
LISTENER = "spark.extraListeners io.openlineage.spark.agent.OpenLineageSparkListener\n"
CLUSTER = "spark-submit --deploy-mode cluster"


@pytest.fixture
def link(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))

    def make(command, defaults=LISTENER, **variables):
        (tmp_path / "spark-defaults.conf").write_text(defaults)
        return link_spark(shlex.split(command), {"SPARK_CONF_DIR": str(tmp_path), **variables}, "nightly", RUN_ID)

    return make


@pytest.mark.parametrize(
    "command",
    [
        "spark-submit job.py",
        "/opt/spark/bin/spark3-submit --verbose --class a.B --master k8s://x job.jar --deploy-mode cluster",
        f"{CLUSTER} --master yarn job.py",
        "spark-submit -c spark.submit.deployMode=cluster --deploy-mode=client job.py",
        "flock /run/lock env TZ=UTC spark-submit job.py",
        "sh -c 'cd /srv && spark-submit $HOME/job.py \"$(date +%F)\" >> log 2>&1'",
    ],
)
def test_a_launcher_that_returns_the_drivers_result_is_linked(link, command):
    found = link(command, SPARK_SUBMIT_OPTS="-Dmine=1")
    assert not found.warning
    assert found.variables["SPARK_SUBMIT_OPTS"].split() == [
        "-Dspark.openlineage.parentJobNamespace=finality-exec",
        "-Dspark.openlineage.parentJobName=nightly",
        "-Dspark.openlineage.parentRunId=f1a11740-0123-8000-8000-456789abcdef",
        "-Dspark.openlineage.applicationRunId=f1a11741-0123-8000-8000-456789abcdef",
        "-Dmine=1",
    ]


@pytest.mark.parametrize(
    ("command", "defaults", "variables", "advice"),
    [
        (f"{CLUSTER} --master k8s://x job.py", "", {}, "the driver's Pod"),
        (f"{CLUSTER} --master spark://x -c spark.standalone.submit.waitAppCompletion=true a.jar", "", {}, "client"),
        (f"{CLUSTER} --master=yarn --conf spark.yarn.submit.waitAppCompletion=False job.py", "", {}, "to true"),
        ("spark-submit job.py", "spark.master=k8s://x\n  spark.submit.deployMode : cluster \n", {}, "Pod"),
        ("spark-submit job.py", "", {"MASTER": "mesos://x", "DEPLOY_MODE": "cluster"}, "client"),
        (f"sh -c '{CLUSTER} --master k8s://x job.py | logger'", "", {}, "Pod"),
    ],
)
def test_another_cluster_mode_gets_a_warning_and_no_link(link, command, defaults, variables, advice):
    found = link(command, LISTENER + defaults, **variables)
    assert not found.variables
    assert "Finality cannot tell whether the application succeeds" in found.warning
    assert advice in found.warning


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        ("spark-submit --conf spark.openlineage.parentRunId=1 job.py", {}),
        ("spark-submit --conf spark.openlineage.context={} job.py", {}),
        ("spark-submit --conf spark.openlineage.applicationRunId=1 job.py", {}),
        ("spark-submit job.py", {"OPENLINEAGE__PARENT_RUN_ID": "1"}),
        ("spark-submit job.py", {"SPARK_SUBMIT_OPTS": "-Dspark.openlineage.parentJobName=x"}),
        ("spark-submit job.py", {"OPENLINEAGE_CONFIG": "parent.yml"}),
        ("env SPARK_SUBMIT_OPTS=-Dx spark-submit job.py", {}),
        ("spark-submit --properties-file parent.yml job.py", {}),
        ("spark-submit --version", {}),
        ("./calls-spark-submit.sh", {}),
        ("sh -c 'spark-submit job.py; echo done'", {}),
        ("sh -c 'spark-submit job.py || true'", {}),
        ("sh -c 'spark-submit job.py\necho done'", {}),
        ("sh -c '(spark-submit job.py)|logger'", {}),
        ("sh -c 'spark-submit $OPTIONS job.py'", {}),
        ("sh -c 'spark-submit --deploy-mode $MODE job.py'", {}),
        ("sh -c 'spark-submit \"job.py'", {}),
    ],
)
def test_an_existing_parent_stays_and_an_uncertain_exit_code_decides_nothing(link, tmp_path, command, variables):
    (tmp_path / "parent.yml").write_text("parentRunId: 1\n")
    found = link(command, **variables)
    assert found.variables == {}
    assert found.warning == ""


@pytest.mark.parametrize("home", ["", "lib/python3.11/site-packages/pyspark"])
def test_spark_defaults_are_found_relative_to_the_program(tmp_path, home):
    command = [str(tmp_path / "bin/spark-submit"), "job.py"]
    assert not link_spark(command, {}, "nightly", RUN_ID).variables
    (tmp_path / home / "conf").mkdir(parents=True)
    (tmp_path / home / "conf/spark-defaults.conf").write_text(LISTENER)
    assert link_spark(command, {}, "nightly", RUN_ID).variables


@pytest.mark.parametrize(
    ("options", "is_cluster"),
    [
        ("--extra-properties-file cluster", True),
        ("--extra-properties-file=cluster --extra-properties-file spark-defaults.conf", True),
        ("--extra-properties-file cluster --properties-file client", True),
        ("--extra-properties-file cluster --extra-properties-file client", False),
        ("-c spark.submit.deployMode=client --extra-properties-file cluster", False),
    ],
)
def test_extra_properties_files_override_the_others_in_their_order(link, tmp_path, options, is_cluster):
    for mode in ("cluster", "client"):
        (tmp_path / mode).write_text(f"spark.master k8s://x\nspark.submit.deployMode {mode}\n")
    found = link(f"spark-submit {options} job.py")
    assert bool(found.warning) == is_cluster
    assert bool(found.variables) == (not is_cluster)


def test_only_a_launchers_uuid_gives_its_id():
    assert (launcher_id(launcher_uuid(RUN_ID)), launcher_id(application_uuid(RUN_ID))) == (RUN_ID, "")


@pytest.fixture
def launcher(tmp_path):
    """A stand-in that writes as `spark-submit` does for Python: its log to one output, and the error to the other."""
    program = tmp_path / "spark-submit"
    program.write_text('#!/bin/sh\necho "KeyError: $*"\necho "INFO ShutdownHookManager: called" >&2\nexit 1\n')
    program.chmod(0o755)
    (tmp_path / "spark-defaults.conf").write_text(LISTENER)
    with closing(IntakeCase(True)) as case:
        variables = {"FINALITY_URL": case.serve(), "FINALITY_SPOOL": str(tmp_path), "SPARK_CONF_DIR": str(tmp_path)}
        yield case, [sys.executable, "-m", "finality", "exec", "--name=nightly", "--", str(program)], variables


def test_the_application_fails_with_the_error_from_standard_output(launcher):
    case, words, variables = launcher
    done = subprocess.run([*words, "job.py"], env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.stdout == "KeyError: job.py\n"
    assert done.stderr == "INFO ShutdownHookManager: called\n"
    jobs = folded([event for event in case.events if not event.ends_children])
    assert {key.split("/")[1]: job.phase for key, job in jobs.items()} == {"script": "FAILED", "openlineage": "FAILED"}
    assert {error_line(event.message) for event in case.events if event.message} == {"KeyError: job.py"}


def test_the_warning_is_printed_and_the_command_still_runs(launcher):
    case, words, variables = launcher
    arguments = ["--master", "k8s://x", "--deploy-mode", "cluster", "job.py"]
    done = subprocess.run(words + arguments, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.stderr.startswith("finality: in this cluster mode, spark-submit does not return the driver's result")
    assert done.stdout == f"KeyError: {' '.join(arguments)}\n"
    assert {event.job.split("/")[1] for event in case.events} == {"script"}


@pytest.mark.parametrize(("mode", "reason"), [("cluster", "DETACHED"), ("client", "")])
def test_an_exit_code_that_proves_nothing_is_reported_as_detached(launcher, tmp_path, mode, reason):
    case, words, variables = launcher
    (tmp_path / "spark-submit").write_text("#!/bin/sh\n")
    arguments = ["--master", "k8s://x", "--deploy-mode", mode, "job.py"]
    subprocess.run(words + arguments, env=os.environ | variables, capture_output=True, check=True)
    assert [event.reason for event in case.events if event.phase == "SUCCEEDED" and "/script/" in event.job] == [reason]


@pytest.mark.parametrize(("order", "is_from_action"), [("a" * 32, True), ("", False)])
def test_a_wrapped_command_that_an_action_started_gets_no_action(launcher, order, is_from_action):
    case, words, variables = launcher
    variables |= {"FINALITY_ORDER": order, "FINALITY_RERUN_OF": "another"}
    subprocess.run([*words, "--version"], env=os.environ | variables, capture_output=True, check=False)
    assert {"finality.no_action" in event.metrics for event in case.events} == {is_from_action}
