"""Records of retried, copied, waiting and abandoned runs, written from each system's documentation.

Times are minutes after `BEGIN_S`.
"""

from __future__ import annotations

from finality.features.collectors.systems.base import iso_time

BEGIN_S = 1_700_038_800


def time_of(minute):
    return None if minute is None else iso_time(BEGIN_S + round(minute * 60))


def temporal_run(run, created, *steps, after="", **started):
    """A history. Each step is the minute and the type of a further event, optionally with its attributes."""
    first = {"originalExecutionRunId": run, "workflowType": {"name": "export"}, "workflowId": "export", **started}
    first |= {"continuedExecutionRunId": after} if after else {}
    rows = [(created, "WorkflowExecutionStarted", first), *steps]
    return {
        "events": [
            {"eventId": str(number), "eventTime": time_of(minute), "eventType": kind}
            | {f"{kind[0].lower()}{kind[1:]}EventAttributes": about[0] if about else {}}
            for number, (minute, kind, *about) in enumerate(rows, 1)
        ]
    }


def temporal_retried(minute):
    about = {"newExecutionRunId": "next", "retryState": "RETRY_STATE_IN_PROGRESS", "failure": {"message": "no disk"}}
    return minute, "WorkflowExecutionFailed", about


def gitlab_job(ident, status, created, started=None, finished=None, **more):
    """A job's webhook."""
    times = {"created_at": time_of(created), "started_at": time_of(started), "finished_at": time_of(finished)}
    job = {"id": ident, "name": "export", "stage": "load", "status": status, **times, **more}
    home = {"pipeline_id": ident // 100, "ref": "main", "project": {"path_with_namespace": "acme/shop"}}
    return {"object_kind": "build", **home, **{f"build_{name}": value for name, value in job.items()}}


def gitlab_pipeline(ident, status, created, finished):
    times = {"created_at": time_of(created), "finished_at": time_of(finished)}
    return {"object_kind": "pipeline", "object_attributes": {"id": ident, "ref": "main", "status": status, **times}}


def github_job(ident, attempt, conclusion, created, started, completed=None, **more):
    times = {"created_at": time_of(created), "started_at": time_of(started), "completed_at": time_of(completed)}
    state = {"status": "completed" if conclusion else "in_progress", "conclusion": conclusion}
    named = {"id": ident, "run_id": 7, "run_attempt": attempt, "name": "export", "workflow_name": "nightly"}
    return {"workflow_job": named | state | times | more}


def github_check(ident, conclusion, started, completed):
    times = {"started_at": time_of(started), "completed_at": time_of(completed)}
    named = {"id": ident, "name": "lint", "check_suite": {"id": 3}}
    return {"check_run": named | {"status": "completed", "conclusion": conclusion} | times}


def github_run(conclusion, created, updated, **more):
    times = {"created_at": time_of(created), "updated_at": time_of(updated)}
    return {
        "workflow_run": {"id": 7, "name": "nightly", "status": "completed", "conclusion": conclusion, **times} | more
    }


def jenkins_build(number, result, started, *causes):
    """A build of one minute. Each cause is a class and its description."""
    rows = [{"_class": kind, "shortDescription": text} for kind, text in causes]
    times = {"timestamp": (BEGIN_S + started * 60) * 1_000, "duration": 60_000}
    url = f"https://ci.example.com/job/data/job/load%20all/{number}/"
    return {"number": number, "url": url, "result": result, "building": False, "actions": [{"causes": rows}], **times}


def jenkins_aborted(interruption, *causes):
    """A build that was interrupted by a cause of this class."""
    build = jenkins_build(4, "ABORTED", 0, *causes)
    build["actions"].append({"_class": "jenkins.model.InterruptedBuildAction", "causes": [{"_class": interruption}]})
    return build


def kubernetes_object(group, kind, uid, created, status, **metadata):
    named = {"name": "export", "namespace": "ci", "uid": uid, "resourceVersion": "5"}
    about = named | {"creationTimestamp": time_of(created)} | metadata
    return {"apiVersion": f"{group}/v1".lstrip("/"), "kind": kind, "metadata": about, "spec": {}, "status": status}


def condition(kind, minute, reason=""):
    return {"conditions": [{"type": kind, "status": "True", "reason": reason, "lastTransitionTime": time_of(minute)}]}


def sacct(*rows):
    """A table. Each row has the job ID, the cluster, the state, and the minutes of its submission, start and end."""
    lines = [
        "|".join(
            [*row[:3], *("Unknown" if minute is None else str(BEGIN_S + minute * 60) for minute in row[3:]), "load"]
        )
        for row in rows
    ]
    return "\n".join(["JobID|Cluster|State|Submit|Start|End|JobName", *lines, ""])


def dbt_line(name, minute, **data):
    return {"info": {"name": name, "invocation_id": "first", "ts": time_of(minute)}, "data": data}


def lineage_event(run, kind, minute, integration, job_type, parent=""):
    facets = {"parent": {"run": {"runId": parent}, "job": {"namespace": "data", "name": parent}}} if parent else {}
    about = {"jobType": {"integration": integration, "jobType": job_type}}
    job = {"namespace": "data", "name": run, "facets": about}
    return {"eventType": kind, "eventTime": time_of(minute), "run": {"runId": run, "facets": facets}, "job": job}


def cdevent(predicate, minute, **content):
    context = {"id": predicate, "source": "/ci", "type": f"dev.cdevents.pipelinerun.{predicate}.0.2.0"}
    subject = {"id": "first", "content": {"pipelineName": "export", **content}}
    return {"context": context | {"version": "0.4.1", "timestamp": time_of(minute)}, "subject": subject}


def own_event(run, phase, minute, **more):
    return {"job": f"default/own/a/run/{run}", "series": "export", "phase": phase, "at": time_of(minute), **more}


def cloud_event(data):
    return {"specversion": "1.0", "id": data["at"], "source": "/test", "type": "dev.finality.event.v1", "data": data}
