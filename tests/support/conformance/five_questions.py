"""Each source's answers to five questions about its system, with the records that prove them.

1. `successor`: how does it retry or continue a run under a new ID? A proof is a failure and its successful successor.
2. `copy`: does it copy results into a rerun? A proof has a job that was created after it ran from minute 1 to 9.
3. `wait`: does it create a run long before it starts? A proof has a job that waited, and ran from minute 60 or never.
4. `child`: can a child stay open after its parent has ended? A proof has such a child, and the phase that it must get.
5. `timeout`: how does it report a timeout? A proof has one run that timed out, which must be a miss.

A proof is a list of records, or the text of a file. An answer without one says that the case does not arise.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from support.conformance.system_records import (
    BEGIN_S,
    cdevent,
    cloud_event,
    condition,
    dbt_line,
    github_check,
    github_job,
    github_run,
    gitlab_job,
    gitlab_pipeline,
    jenkins_aborted,
    jenkins_build,
    kubernetes_object,
    lineage_event,
    own_event,
    sacct,
    temporal_retried,
    temporal_run,
    time_of,
)


class Answer(NamedTuple):
    """`proofs` maps a name to the records. For `child` and `timeout`, the name starts with the job's phase."""

    text: str
    proofs: Mapping[str, Any] = {}


class Answers(NamedTuple):
    successor: Answer
    copy: Answer
    wait: Answer
    child: Answer
    timeout: Answer


_NO_COPY = Answer("No. A rerun reports only what it runs.")
_RETRY = "CONTINUE_AS_NEW_INITIATOR_RETRY"
_DONE = "WorkflowExecutionCompleted"
_NAGINATOR = ("com.chikli.hudson.plugin.naginator.NaginatorCause", "Started by Naginator after build #4 failure")
_RESTART = (
    "org.jenkinsci.plugins.pipeline.modeldefinition.causes.RestartDeclarativePipelineCause",
    "Restarted from build #4, stage Load",
)
_OWNED = {"ownerReferences": [{"apiVersion": "batch/v1", "kind": "Job", "uid": "owner", "controller": True}]}
_OF_JOBSET = {
    "ownerReferences": [{"kind": "JobSet", "uid": "owner", "controller": True}],
    "labels": {"jobset.sigs.k8s.io/restart-attempt": "0"},
}
_SLICE = {"annotations": {"kueue.x-k8s.io/workload-slice-replacement-for": "ci/export"}, **_OWNED}
_RAN = {"startTime": time_of(1), **condition("Complete", 9)}
_OWN_SUCCESSOR = [
    own_event("first", "FAILED", 1),
    own_event("second", "SUCCEEDED", 2, labels={"finality.continues": "first"}),
]
_OWN_COPY = [own_event("copy", "SUCCEEDED", 9, created=time_of(300), start=time_of(1), end=time_of(9))]
_OWN_WAIT = [own_event("late", "PENDING", 0), own_event("late", "RUNNING", 60, start=time_of(60))]
_OWN_CHILD = [
    own_event("child", "RUNNING", 1, parent="default/own/a/run/whole"),
    {"job": "default/own/a/run/whole", "at": time_of(2), "ends_children": True},
]


def _own(wrap) -> Answers:
    return Answers(
        Answer("The sender sets the label finality.continues.", {"label": list(map(wrap, _OWN_SUCCESSOR))}),
        Answer("The sender states the times, and they are kept.", {"stated": list(map(wrap, _OWN_COPY))}),
        Answer("The sender reports PENDING until the start.", {"pending": list(map(wrap, _OWN_WAIT))}),
        Answer("The sender reports ends_children.", {"INCONCLUSIVE": list(map(wrap, _OWN_CHILD))}),
        Answer(
            "The sender reports the reason TIMEOUT.",
            {
                f"FAILED if sent as {phase}": [wrap(own_event("slow", phase, 9, reason="TIMEOUT"))]
                for phase in ("FAILED", "CANCELLED")
            },
        ),
    )


def _argo(phase: str, node: str, **spec: str) -> list[Any]:
    nodes = {"child": {"type": "Pod", "displayName": "load", "phase": node, "startedAt": time_of(1)}}
    status = {"phase": phase, "startedAt": time_of(0), "finishedAt": time_of(5), "nodes": nodes}
    return [kubernetes_object("argoproj.io", "Workflow", "whole", 0, status) | {"spec": spec}]


def _lineage(integration: str, parent: str, child: str) -> list[Any]:
    opened = lineage_event("child", "START", 1, integration, child, "whole")
    return [opened, lineage_event("whole", "COMPLETE", 2, integration, parent)]


def _dagster(run: str, event: str, minute: int, **tags: str) -> dict[str, Any]:
    return {"dagster_event": event, "run_id": run, "job": "export", "timestamp": time_of(minute), **tags}


def _glue(run: str, state: str, minute: int) -> dict[str, Any]:
    detail = {"jobName": "export", "jobRunId": run, "state": state, "message": "no disk"}
    return {"detail-type": "Glue Job State Change", "time": time_of(minute), "detail": detail}


def _spring(execution: int, status: str, minute: int) -> dict[str, Any]:
    row = {"job_execution_id": execution, "job_instance_id": 4, "version": 2, "status": status, "exit_code": status}
    source = {"table": "batch_job_execution", "ts_ms": (BEGIN_S + minute * 60) * 1_000}
    return {"op": "u", "source": source, "after": row | {"end_time": time_of(minute)}}


def _aws(kind: str, **detail: Any) -> list[Any]:
    return [{"detail-type": kind, "time": time_of(9), "detail": detail}]


def _timed_out(group: str, kind: str, status: dict[str, Any]) -> list[Any]:
    return [kubernetes_object(group, kind, "slow", 0, status)]


def _replaced_workflow() -> list[Any]:
    notes = {"workflows.argoproj.io/scheduled-time": time_of(0)}
    status = {"phase": "Failed", "finishedAt": time_of(60), "message": "Stopped with strategy 'Terminate'"}
    workflow = kubernetes_object("argoproj.io", "Workflow", "slow", 0, status, annotations=notes)
    return [workflow | {"spec": {"shutdown": "Terminate"}}]


def _dag_run(state: str) -> list[Any]:
    row = {"id": 1, "dag_id": "export", "run_id": "slow", "run_type": "scheduled", "state": state, "clear_number": 0}
    source = {"table": "dag_run", "ts_ms": BEGIN_S * 1_000, "lsn": 1}
    return [{"op": "u", "source": source, "after": row | {"start_date": time_of(0), "end_date": time_of(9)}}]


def _prefect(kind: str, name: str) -> list[Any]:
    state = {"prefect.state-type": kind, "prefect.state-name": name, "prefect.run-count": "1"}
    resource = {"prefect.resource.id": "prefect.flow-run.slow", "prefect.resource.name": "slow", **state}
    return [{"event": f"prefect.flow-run.{name}", "occurred": time_of(9), "resource": resource, "related": []}]


ANSWERS = {
    "canonical": _own(lambda event: event),
    "cloudevents": _own(cloud_event),
    "cdevents": Answers(
        Answer("The specification has no retry. Its links say only that one event led to another."),
        _NO_COPY,
        Answer("Yes, as queued.", {"queued": [cdevent("queued", 0), cdevent("started", 60)]}),
        Answer("The specification does not say that a task ends with its pipeline, so it stays open."),
        Answer(
            "The outcome is failure or cancel, but some senders write timeout.",
            {"FAILED": [cdevent("finished", 9, outcome="timeout")]},
        ),
    ),
    "google-borg": Answers(
        Answer("It does not. A job or task is submitted again under its ID."),
        _NO_COPY,
        Answer("Yes. SUBMIT is PENDING, and only SCHEDULE gives the start."),
        Answer("No. The trace gives a task that vanished the event LOST."),
        Answer("It does not. The trace gives no reason for KILL, and has no scheduled runs."),
    ),
    "dbt": Answers(
        Answer("`dbt retry` is a new invocation that does not name the failed one. Its success is a recovery."),
        Answer("No. `dbt retry` leaves out the nodes that passed."),
        Answer("No. A node is first logged when a thread takes it."),
        Answer(
            "Yes, if the command is interrupted or crashes. The node ends with it.",
            {
                f"INCONCLUSIVE after {name}": [
                    dbt_line("LogStartLine", 1, node_info={"unique_id": "child"}),
                    dbt_line(name, 2, success=False),
                ]
                for name in ("MainKeyboardInterrupt", "MainEncounteredError", "CommandCompleted")
            },
        ),
        Answer(
            "It has none of its own. The warehouse's timeout is the node's error.",
            {
                "FAILED": [
                    dbt_line(
                        "NodeFinished",
                        9,
                        node_info={"unique_id": "slow", "node_status": "error"},
                        run_result={"status": "error"},
                    )
                ]
            },
        ),
    ),
    "temporal": Answers(
        Answer(
            "A retry and Continue-As-New start a run that names the last in continuedExecutionRunId.",
            {
                "retry": [
                    temporal_run("a", 0, temporal_retried(1)),
                    temporal_run("b", 1, (9, _DONE), after="a", initiator=_RETRY, firstWorkflowTaskBackoff="300s"),
                ],
                "retry of a cron run": [
                    temporal_run("a", 0, temporal_retried(1), after="old", cronSchedule="0 * * * *"),
                    temporal_run("b", 1, (2, _DONE), after="a", initiator=_RETRY, cronSchedule="0 * * * *"),
                ],
                "continue-as-new after a reset": [
                    temporal_run(
                        "a", 0, (1, "WorkflowTaskFailed", {"newRunId": "reset"}), (2, "WorkflowExecutionContinuedAsNew")
                    ),
                    temporal_run("b", 2, (3, _DONE), after="reset"),
                ],
            },
        ),
        Answer("A reset copies the start of a history into the same job, which then has its own ending."),
        Answer(
            "Yes. A cron run, a retry and a delayed start have a firstWorkflowTaskBackoff.",
            {
                "delayed": [temporal_run("a", 0, (60, "WorkflowTaskScheduled"), firstWorkflowTaskBackoff="3600s")],
                "woken by a signal": [
                    temporal_run("a", 0, (60, "WorkflowTaskScheduled"), firstWorkflowTaskBackoff="86400.5s")
                ],
                "partial": [temporal_run("a", 0, (65, _DONE), firstWorkflowTaskBackoff={"seconds": "3600"})],
                "never: waiting": [temporal_run("a", 0, firstWorkflowTaskBackoff="3600s")],
                "never: terminated": [
                    temporal_run("a", 0, (30, "WorkflowExecutionTerminated"), firstWorkflowTaskBackoff="3600s")
                ],
            },
        ),
        Answer(
            "Yes, with the parent close policy ABANDON. The child keeps running, and reports its own ending.",
            {
                "RUNNING": [
                    temporal_run("child", 1, parentWorkflowExecution={"runId": "whole"}),
                    temporal_run("whole", 0, (2, _DONE)),
                ]
            },
        ),
        Answer(
            "As WorkflowExecutionTimedOut. A schedule that cancels an overlapping run names no cause.",
            {
                "FAILED": [temporal_run("a", 0, (9, "WorkflowExecutionTimedOut"))],
                "CANCELLED": [temporal_run("a", 0, (9, "WorkflowExecutionCanceled"), cronSchedule="0 * * * *")],
            },
        ),
    ),
    "openlineage": Answers(
        Answer("Each try has a new run ID. Only Airflow names what it retries, and its tries are one job."),
        _NO_COPY,
        Answer("No. START is sent when the work starts, and Airflow's queue time is the creation."),
        Answer(
            "Yes. Airflow, Spark and dbt cannot run it any more, but another parent may have only launched it.",
            {
                "INCONCLUSIVE in Spark": _lineage("SPARK", "APPLICATION", "SQL_JOB"),
                "INCONCLUSIVE in dbt": _lineage("DBT", "JOB", "MODEL"),
                "RUNNING": _lineage("OWN", "JOB", "JOB"),
            },
        ),
        Answer(
            "It has no word for one. Airflow sends FAIL, as for any other failure.",
            {"FAILED": [lineage_event("slow", "FAIL", 9, "AIRFLOW", "DAG")]},
        ),
    ),
    "github": Answers(
        Answer(
            "A run keeps its ID. Its jobs, and a suite's checks, get new IDs under the same name.",
            {
                "job": [github_job(1, 1, "failure", 0, 0, 1), github_job(2, 2, "success", 90, 90, 91)],
                "check": [github_check(1, "failure", 0, 1), github_check(2, "success", 90, 91)],
            },
        ),
        Answer(
            "Yes. A partial rerun copies the other jobs, with a new creation time.",
            {"job": [github_job(2, 2, "success", 300, 1, 9)]},
        ),
        Answer(
            "Yes. A job's started_at is its creation until a runner takes it. A run states no other start.",
            {
                "queued": [github_job(1, 1, None, 0, 0, status="queued"), github_job(1, 1, None, 0, 60)],
                "never: cancelled": [github_job(1, 1, "cancelled", 0, 0, 60, runner_name="", runner_id=0, steps=[])],
            },
        ),
        Answer(
            "Yes, if its webhook is lost. The job ends with its run.",
            {"INCONCLUSIVE": [github_job(1, 1, None, 0, 1), github_run("cancelled", 0, 2)]},
        ),
        Answer(
            "A check may be timed_out. `timeout-minutes` gives cancelled, like a person or a newer run.",
            {
                "FAILED": [github_run("timed_out", 0, 9)],
                "CANCELLED": [github_run("cancelled", 0, 360, event="schedule")],
            },
        ),
    ),
    "gitlab": Answers(
        Answer(
            "A retried job gets a new ID, and keeps its pipeline and name. A pipeline keeps its ID.",
            {
                "automatic": [gitlab_job(101, "failed", 0, 0, 1), gitlab_job(102, "success", 1, 1, 2)],
                "by hand": [gitlab_job(101, "failed", 0, 0, 1), gitlab_job(102, "success", 90, 90, 91)],
            },
        ),
        Answer("No, but an end is kept whatever the creation is.", {"job": [gitlab_job(101, "success", 300, 1, 9)]}),
        Answer(
            "Yes. All jobs are created with their pipeline, and wait for their stage, a person or a runner.",
            {
                "stage": [gitlab_job(101, "running", 0, 60, queued_duration=3)],
                "never: no runner": [gitlab_job(101, "failed", 0, None, 120, queued_duration=3600)],
            },
        ),
        Answer(
            "Yes. A manual job can still be started, and a child pipeline runs on.",
            {"PAUSED": [gitlab_job(101, "manual", 0), gitlab_pipeline(1, "success", 0, 2)]},
        ),
        Answer(
            "The job fails, and its failure reason names the timeout.",
            {"FAILED": [gitlab_job(101, "failed", 0, 0, 60, failure_reason="job_execution_timeout")]},
        ),
    ),
    "jenkins": Answers(
        Answer(
            "Naginator and a restart from a stage start a build whose cause names the old one.",
            {
                cause[0].rpartition(".")[2]: [jenkins_build(4, "FAILURE", 0), jenkins_build(6, "SUCCESS", 5, cause)]
                for cause in (_NAGINATOR, _RESTART)
            },
        ),
        Answer("No. A restarted build skips stages, and has its own times."),
        Answer("No. A build exists only once it has left the queue."),
        Answer("No. Stages are not jobs, and a triggered build has no parent."),
        Answer(
            "As ABORTED. Only a Pipeline's timeout step is named, as the cause ExceededTimeout.",
            {
                "FAILED": [
                    jenkins_aborted("org.jenkinsci.plugins.workflow.steps.TimeoutStepExecution$ExceededTimeout")
                ],
                "CANCELLED": [
                    jenkins_aborted("hudson.plugins.Unknown", ("hudson.triggers.TimerTrigger$TimerTriggerCause", ""))
                ],
            },
        ),
    ),
    "kubernetes": Answers(
        Answer(
            "A JobSet recreates its Jobs, and Kueue replaces a slice. Jobs, Argo and Tekton count tries under one UID.",
            {
                "JobSet": [
                    kubernetes_object("batch", "Job", "a", 0, condition("Failed", 1), **_OF_JOBSET),
                    kubernetes_object("batch", "Job", "b", 1, condition("Complete", 2), **_OF_JOBSET),
                ],
                "Kueue": [
                    kubernetes_object("kueue.x-k8s.io", "Workload", uid, created, condition("Finished", *end), **more)
                    for uid, created, end, more in (
                        ("a", 0, (2, "WorkloadSliceReplaced"), _OWNED),
                        ("b", 1, (9, "Succeeded"), _SLICE),
                    )
                ],
            },
        ),
        Answer(
            "No, but a restored object has a new creation time.",
            {"restored": [kubernetes_object("batch", "Job", "a", 300, _RAN)]},
        ),
        Answer(
            "Yes. A suspended Job gets a new startTime. Argo states no start but that of a node's creation.",
            {
                "resumed": [kubernetes_object("batch", "Job", "a", 0, {"startTime": time_of(60), "active": 1})],
                "never: no quota": [kubernetes_object("batch", "Job", "a", 0, {"startTime": time_of(0)})],
            },
        ),
        Answer(
            "Yes. Argo's nodes end with their workflow. Pods and TaskRuns have their own controllers, and stay open.",
            {
                "CANCELLED": _argo("Failed", "Running", shutdown="Terminate"),
                "INCONCLUSIVE after a success": _argo("Succeeded", "Running"),
                "INCONCLUSIVE before its start": _argo("Error", "Pending"),
                "RUNNING": [
                    kubernetes_object("", "Pod", "child", 1, {"phase": "Running"}, **_OWNED),
                    kubernetes_object("batch", "Job", "owner", 0, condition("Failed", 2)),
                ],
            },
        ),
        Answer(
            "Jobs, Argo and Tekton fail at their deadlines. A CronWorkflow terminates a run that it replaces.",
            {
                "FAILED Job": _timed_out("batch", "Job", condition("Failed", 9, "DeadlineExceeded")),
                "FAILED Workflow": _timed_out(
                    "argoproj.io", "Workflow", {"phase": "Failed", "message": "Step exceeded its deadline"}
                ),
                "FAILED PipelineRun": _timed_out(
                    "tekton.dev",
                    "PipelineRun",
                    {"conditions": [{"type": "Succeeded", "status": "False", "reason": "PipelineRunTimeout"}]},
                ),
                "CANCELLED": _replaced_workflow(),
            },
        ),
    ),
    "slurm": Answers(
        Answer(
            "A requeued job keeps its ID. In a federation, a job is REVOKED on each cluster but the one that runs it.",
            {"federation": sacct(("67108870", "b", "REVOKED", 0, 9, 9), ("67108870", "a", "COMPLETED", 0, 1, 9))},
        ),
        Answer(
            "No, but an end is kept whatever the submission is.", {"job": sacct(("4", "a", "COMPLETED", 300, 1, 9))}
        ),
        Answer(
            "Yes. A pending job's Start is an estimate.",
            {
                "queued": sacct(("4", "a", "RUNNING", 0, 60, None)),
                "never: estimated": sacct(("4", "a", "PENDING", 0, 60, None)),
            },
        ),
        Answer(
            "Yes, if accounting has lost a step's ending. In a table, the step ends with the job in the row above.",
            {
                "INCONCLUSIVE": sacct(("4", "a", "NODE_FAIL", 0, 1, 9), ("4.0", "a", "RUNNING", 1, 1, None)),
                "RUNNING": sacct(("4", "a", "RUNNING", 0, 1, None), ("4.0", "a", "RUNNING", 1, 1, None)),
            },
        ),
        Answer(
            "As the state TIMEOUT or DEADLINE. Only the steps of such a job are CANCELLED.",
            {f"FAILED at {state}": sacct(("4", "a", state, 0, 1, 9)) for state in ("TIMEOUT", "DEADLINE")},
        ),
    ),
    "preset:celery": Answers(
        Answer("It does not. A retried task keeps its ID."),
        _NO_COPY,
        Answer("Yes, with an ETA. Only task-started gives the start."),
        Answer("Yes. A task does not wait for those that it sends, so they stay open."),
        Answer(
            "The task fails with TimeLimitExceeded. One that expires in the queue is revoked, and has not run.",
            {
                "FAILED": [
                    {"type": "task-failed", "uuid": "slow", "timestamp": BEGIN_S, "exception": "TimeLimitExceeded(5)"}
                ]
            },
        ),
    ),
    "preset:dagster": Answers(
        Answer(
            "A retried run has a new ID, and the old one in the tag dagster/parent_run_id.",
            {"retry": [_dagster("a", "RUN_FAILURE", 1), _dagster("b", "RUN_SUCCESS", 2, parent_run_id="a")]},
        ),
        Answer("No. A re-execution reports only the steps that it runs."),
        Answer("Yes. Only RUN_START gives the start."),
        Answer("Yes, if its process is killed. The step ends with its run."),
        Answer(
            "Run monitoring marks the run as failed after dagster/max_runtime. A cancellation names no cause.",
            {
                "FAILED": [_dagster("a", "RUN_CANCELING", 8), _dagster("a", "RUN_FAILURE", 9)],
                "CANCELLED": [_dagster("a", "RUN_CANCELED", 9, schedule="nightly")],
            },
        ),
    ),
    "preset:debezium-airflow": Answers(
        Answer("It does not. A row keeps its key, and counts its tries."),
        _NO_COPY,
        Answer("Yes. A queued row has no start."),
        Answer("Yes. A task may still run after its DAG run has failed, and its row then changes."),
        Answer("The DAG run or the task fails, and its row does not say why.", {"FAILED": _dag_run("failed")}),
    ),
    "preset:debezium-spring-batch": Answers(
        Answer(
            "A restart is a new execution of the same job instance.",
            {"restart": [_spring(1, "FAILED", 1), _spring(2, "COMPLETED", 90)]},
        ),
        Answer("No. A restart skips the completed steps."),
        Answer("Yes, as STARTING, which has no start."),
        Answer("Yes. A partition may still run on a remote worker, so it stays open."),
        Answer("A job has no timeout. That of a transaction fails it.", {"FAILED": [_spring(1, "FAILED", 9)]}),
    ),
    "preset:eventbridge": Answers(
        Answer(
            "Glue adds _attempt_N to the first ID. Batch and Step Functions keep theirs.",
            {"Glue": [_glue("jr_1", "FAILED", 1), _glue("jr_1_attempt_1", "SUCCEEDED", 2)]},
        ),
        Answer("No. A redriven execution keeps its ID."),
        Answer("Yes. Batch's queued states are PENDING."),
        Answer("No. The preset reads no parents."),
        Answer(
            "Glue has TIMEOUT, and Step Functions has TIMED_OUT. Batch fails the job.",
            {
                "FAILED in Glue": [_glue("jr_1", "TIMEOUT", 9)],
                "FAILED in Step Functions": _aws(
                    "Step Functions Execution Status Change", executionArn="slow", status="TIMED_OUT"
                ),
                "FAILED in Batch": _aws("Batch Job State Change", jobId="slow", status="FAILED"),
            },
        ),
    ),
    "preset:prefect": Answers(
        Answer("It does not. A retried run keeps its ID, and counts its runs."),
        Answer("No. A cached task reports a success at its own time."),
        Answer("Yes, as SCHEDULED. Only RUNNING gives the start."),
        Answer("Yes. A task may still run on a remote executor, so it stays open."),
        Answer("As the state TimedOut, whose type is FAILED.", {"FAILED": _prefect("FAILED", "TimedOut")}),
    ),
}
