"""An Airflow 3 sensor that waits until a job meets its contract.

It defers to a trigger while it waits, so it occupies no worker. The trigger's only state is the job key and the API's
location, so Airflow can restart it anywhere. The token stays in the Airflow connection, because the arguments of
operators and triggers appear in pages and logs.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from datetime import timedelta
from functools import lru_cache
from typing import Any

import msgspec
from airflow.sdk import BaseSensorOperator
from airflow.triggers.base import BaseTrigger, TriggerEvent

from finality.api.documents import ContractState
from finality.client.errors import Refused, Unavailable
from finality.client.finality import Finality
from finality.core.errors import UsageError
from finality.core.job_key import job_key

try:
    from airflow.sdk import BaseHook
except ImportError:  # Airflow 3.0
    from airflow.hooks.base import BaseHook
try:
    from airflow.sdk.exceptions import AirflowException, AirflowFailException
except ImportError:  # Airflow 3.0 and 3.1
    from airflow.exceptions import AirflowException, AirflowFailException

__all__ = ["ContractSensor", "ContractTrigger", "lineage_key"]


class ContractSensor(BaseSensorOperator):  # type: ignore[misc]  # Airflow is not installed where types are checked
    """Succeeds when the job is SATISFIED, and fails at once, without a retry, if it has another outcome.

    `job` is the job key, and is templated. `conn_id` names an HTTP connection. Its host is the API's URL, or a
    comma-separated list with one for each site, and its password is the token. `url` replaces the connection if the API
    needs no token. `poke_interval` is the polling interval in seconds. `timeout` and the other options are those of
    every sensor.

    The result of `Finality.contract_state` is returned as XCom.
    """

    template_fields = ("job",)

    def __init__(
        self,
        *,
        job: str,
        conn_id: str = "finality_default",
        url: str = "",
        deferrable: bool = True,
        poke_interval: timedelta | float = 15,
        **options: Any,
    ) -> None:
        super().__init__(poke_interval=poke_interval, **options)
        self.job = job
        self.conn_id = conn_id
        self.url = url
        self.deferrable = deferrable

    def execute(self, context: Any) -> Any:
        """Defer to a trigger, or poll in the worker if the sensor is not deferrable."""
        if not self.deferrable:
            return super().execute(context)
        trigger = ContractTrigger(self.job, self.conn_id, self.url, self.poke_interval)
        return self.defer(
            trigger=trigger, method_name=self.execute_complete.__name__, timeout=timedelta(seconds=self.timeout)
        )

    def execute_complete(self, context: Any, event: dict[str, Any]) -> Any:
        """Resume with the trigger's result."""
        if "refused" in event:
            raise AirflowException(event["refused"])
        return _met(msgspec.convert(event["state"], ContractState))

    def poke(self, context: Any) -> Any:
        """Poll the API once."""
        from airflow.sdk.bases.sensor import PokeReturnValue

        connection = None if self.url else BaseHook.get_connection(self.conn_id)
        try:
            state = _ended(_client(self.url, connection), self.job)
        except Unavailable as error:
            self.log.warning("%s", error)
            return False
        return PokeReturnValue(state is not None, _met(state) if state is not None else None)


class ContractTrigger(BaseTrigger):  # type: ignore[misc]
    """Waits in Airflow's triggerer until the job has any outcome."""

    def __init__(self, job: str, conn_id: str, url: str, every: float) -> None:
        super().__init__()
        self.job = job
        self.conn_id = conn_id
        self.url = url
        self.every = every

    def serialize(self) -> tuple[str, dict[str, Any]]:
        """Return the class path and the arguments from which a triggerer recreates this trigger."""
        given = {"job": self.job, "conn_id": self.conn_id, "url": self.url, "every": self.every}
        return f"{type(self).__module__}.{type(self).__qualname__}", given

    async def run(self) -> AsyncIterator[Any]:
        """Yield one event, with the job's final state or the reason why the request was rejected."""
        try:
            client = _client(self.url, None if self.url else await _connection(self.conn_id))
            while True:
                pause = self.every
                try:
                    state = await asyncio.to_thread(_ended, client, self.job)
                    if state is not None:
                        yield TriggerEvent({"state": msgspec.json.decode(msgspec.json.encode(state))})
                        return
                except Unavailable as error:
                    self.log.warning("%s; retrying in %g s", error, pause)
                    pause = max(pause, error.retry_after)
                await asyncio.sleep(pause)
        except (Refused, UsageError) as error:
            yield TriggerEvent({"refused": str(error)})


def lineage_key(
    dag_run: Any, task_id: str = "", map_index: int = -1, tenant: str = "default", instance: str = "default"
) -> str:
    """Return the job key of a DAG run or of one of its tasks, if Airflow reports through OpenLineage.

    To use it in templates, set `user_defined_macros={"lineage_key": lineage_key}`, and write `{{ lineage_key(dag_run,
    "load") }}`. `tenant` and `instance` must match the configuration of the source `openlineage`.
    """
    from airflow.providers.openlineage.plugins.adapter import OpenLineageAdapter

    run = OpenLineageAdapter.build_dag_run_id(
        dag_id=dag_run.dag_id,
        logical_date=dag_run.logical_date or dag_run.run_after,
        clear_number=dag_run.clear_number or 0,
    )
    if not task_id:
        return job_key(tenant, "openlineage", instance, "run", run)
    place = f"[{map_index}]" if map_index >= 0 else ""
    return job_key(tenant, "openlineage", instance, "task", f"{run}/{task_id}{place}")


async def _connection(conn_id: str) -> Any:
    if hasattr(BaseHook, "aget_connection"):
        return await BaseHook.aget_connection(conn_id)
    from asgiref.sync import sync_to_async  # Airflow 3.0 reaches its supervisor only from such a thread.

    return await sync_to_async(BaseHook.get_connection)(conn_id)


def _client(url: str, connection: Any) -> Finality:
    if connection is None:
        return _shared((url,), "")
    port = f":{connection.port}" if connection.port else ""
    hosts = [host for host in re.split(r"[,\s]+", connection.host or "") if host]
    urls = [host if "://" in host else f"{connection.schema or 'https'}://{host}{port}" for host in hosts]
    return _shared(tuple(urls), connection.password or "")


@lru_cache(maxsize=16)
def _shared(urls: tuple[str, ...], token: str) -> Finality:
    """Return a client that a process's sensors share, so that the active site is looked up only once."""
    return Finality(*urls, token=token)


def _ended(client: Finality, job: str) -> ContractState | None:
    """Return the state of a job that has an outcome, or None while it is open or has not started."""
    try:
        state = client.contract_state(job)
    except Refused as error:
        if error.status == 404:
            return None
        raise
    return state if state.final else None


def _met(state: ContractState) -> dict[str, Any]:
    """Return the state for XCom. Raises if the job did not meet its contract."""
    if state.outcome != "SATISFIED":
        lacks = [
            f"{item} {state.expected.get(item, '')}, got {state.actual.get(item, 'MISSING')}" for item in state.delta
        ]
        raise AirflowFailException(f"{state.key} is {state.outcome}: {'; '.join(lacks) or state.phase}")
    found: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(state))
    return found
