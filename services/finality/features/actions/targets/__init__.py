"""Executes actions, with one module for each target type.

| Target | Effect of sending the same request twice |
| --- | --- |
| airflow trigger | One run, whose ID is derived from the request ID. |
| airflow clear | Tasks that have started since the request are not cleared again. |
| kubernetes job, copy | One Job, whose name is derived from the request ID. |
| kubernetes restart | One rollout, because an annotation holds the request ID. |
| argo, github | The status is checked first. A workflow that is running or was rerun is left alone. |
| dbt | It is never run twice. |
| slurm requeue | A job that is pending, running or already rerun is left alone. |
| slurm submit | The queue and accounting are searched first. If that is inconclusive, the request is in doubt. |
| http, command, plugin | It is never sent twice, unless the action sets `idempotent`. |
"""

from finality.features.actions.targets.dispatch import ExecutionContext, Result, carry_out, may_repeat

__all__ = ["ExecutionContext", "Result", "carry_out", "may_repeat"]
