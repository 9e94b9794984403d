"""Lists, for each source, how its users can supply the evidence that an UNPROVEN run lacks."""

from __future__ import annotations

from typing import NamedTuple


class Remedies(NamedTuple):
    """What to do about each kind of missing evidence. The defaults suit a system whose format is fixed."""

    run_time: str = "check that Finality receives the reports of both the start and the ending"
    latency: str = "check that Finality receives all reports of the run, from its creation on"
    finish_by: str = "check that the ending arrives with its time, and that the contract has a schedule"
    retries: str = "this source does not number the attempts of such a run, so remove the limit"
    ending: str = "check that Finality receives the run's last report"
    result: str = "look up the result in the job's own system"
    conflict: str = "look up the right value in the job's own system"
    metric: str = "`finality sources check` lists the metrics that this source reports"
    number: str = "correct the value in the job's own system"
    series: str = "check that the runs have a series, a start and an ending"


# A job key does not show whether a producer wrote Finality's own events, or a mapping read its records.
OWN_EVENTS = Remedies(
    run_time="add `start` to the RUNNING event and `at` to the ending "
    "(in a mapping, use `startedAt`, `startsOn` or `duration`)",
    latency="add `created` and `at` to the ending (in a mapping, use `createdAt`)",
    finish_by="add `at` and `slot` to the ending (in a mapping, use `endedAt` and `scheduledAt`)",
    retries="add `attempt` to every event",
    ending="send an event with the phase SUCCEEDED or FAILED",
    result="send an exit code, or SUCCEEDED or FAILED",
    conflict="send the right value in an event with a higher `revision` or `attempt`",
    metric="add it to `metrics` in the ending",
    number="send a finite number",
    series="report `series`, `start` and the ending for every run",
)
MAPPED = Remedies(
    run_time="map `startedAt`, `startsOn` or `duration`, and `endedAt` or `at`",
    latency="map `createdAt`, and `endedAt` or `at`",
    finish_by="map `scheduledAt`, and `endedAt` or `at`",
    retries="map `attempt`",
    ending="map the run's last status to an ending in `phase`",
    result="map its status to SUCCEEDED or FAILED, or join the field that has the result",
    conflict="map `revision` or `attempt`, so that the later record wins",
    metric="map it under `metrics`, and check that the record has a value",
    number="export a plain number",
    series="map `series` and `startedAt`",
)
BY_SOURCE = {
    "script": Remedies(
        run_time="ping `/start` before the ending, or run the job with `finality exec`",
        latency="ping `/start` before the ending, or run the job with `finality exec`",
        ending="ping when the job ends, or run it with `finality exec`",
        result="report the exit code of a command that waits for the work",
        metric="write it to the file in `FINALITY_METRICS` under `finality exec`, or report it with the client",
        number="send a finite number",
    ),
    "slurm": Remedies(
        run_time="call `sacct` with the columns `Start` and `End`, or with one of them and `Elapsed`",
        latency="call `sacct` with the columns `Submit` and `End`",
        finish_by="call `sacct` with the column `End`, and give the contract a schedule",
        retries="call `sacct` with the column `Restarts`",
        ending="call `sacct` again after the job has ended",
        metric="call `sacct` with the column that has it, such as `MaxRSS`, which also needs the rows of the steps",
        series="call `sacct` with the columns `JobName`, `Start` and `End`",
    ),
    "openlineage": Remedies(
        run_time="check that the integration's START event arrives; a task that never ran has none",
        latency="check that the integration's START event arrives; a task that never ran has none",
        ending="check that the integration's COMPLETE or FAIL event arrives",
        metric="this source takes `rows_in`, `rows_out` and `bytes_out` from the statistics facets of the datasets",
    ),
    "jenkins": Remedies(
        run_time="request `timestamp` and `duration` from the API, or let the Notification plugin send all events",
        latency="request `timestamp` and `duration` from the API, or let the Notification plugin send all events",
    ),
    "gitlab": Remedies(
        run_time="send webhooks, or records with `started_at` or `duration`, which the list of pipelines lacks",
        latency="send webhooks, or records with `created_at` and `finished_at`",
    ),
    "github": Remedies(
        run_time="send webhooks or the API's records, or add `startedAt` and `updatedAt` to `gh run list --json`",
        latency="send webhooks or the API's records, or add `createdAt` and `updatedAt` to `gh run list --json`",
    ),
    "dbt": Remedies(
        run_time="send the whole JSON log, or `run_results.json`; a node that dbt skipped has no start",
        latency="send the whole JSON log, which has the start of the command",
    ),
    "kubernetes": Remedies(
        run_time="send the object with its whole `status`; one that never ran has no start time",
        latency="send the object with `metadata.creationTimestamp` and its whole `status`",
    ),
    "temporal": Remedies(run_time="send the whole history of the workflow, from its first event"),
    "cdevents": Remedies(
        run_time="send the `started` event as well as `finished`",
        latency="send the `queued` event as well as `finished`",
        result="set `outcome` in the `finished` event",
    ),
    "google-borg": Remedies(run_time="include the job's SCHEDULE event", latency="include the job's SUBMIT event"),
}
