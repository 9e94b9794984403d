"""Executes a failed Dagster run again in several ways, and prints for each whether the relay links it to that run."""

import json
import os

from dagster import DagsterInstance, ReexecutionOptions, execute_job, in_process_executor, job, op, reconstructable

from finality.client.dagster_relay import _event_log


@op
def extract():
    return 1


@op
def load(rows):
    if os.environ.pop("BROKEN", ""):
        raise ValueError("the table is locked")


@job(executor_def=in_process_executor)
def shop():
    load(extract())


def main():
    instance = DagsterInstance.get()
    os.environ["BROKEN"] = "yes"
    failed = execute_job(reconstructable(shop), instance).run_id
    ways = {
        "all steps": ReexecutionOptions(failed),
        "from failure": ReexecutionOptions.from_failure(failed, instance),
        "only load": ReexecutionOptions(failed, ["load"]),
        "only extract": ReexecutionOptions(failed, ["extract"]),
    }
    runs = {
        name: execute_job(reconstructable(shop), instance, reexecution_options=options).run_id
        for name, options in ways.items()
    }
    parents = {record["run_id"]: record["parent_run_id"] for record in _event_log(3_600).records()}
    print(json.dumps({name: parents[run] == failed for name, run in runs.items()}))
