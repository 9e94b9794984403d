"""A Temporal worker with one workflow, which ends as its input says. It runs in the SDK's own environment."""

import asyncio
import sys
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.exceptions import ApplicationError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@activity.defn
async def load(text: str) -> str:
    return text


@workflow.defn
class Report:
    def __init__(self) -> None:
        self.is_released = False

    @workflow.signal
    def release(self) -> None:
        self.is_released = True

    @workflow.run
    async def run(self, mode: str) -> None:
        if mode == "fail":
            raise ApplicationError("the ledger does not balance")
        if mode == "wait":
            await workflow.wait_condition(lambda: self.is_released)
        if mode == "long":  # More events than one page holds, and more payload than one Kafka record.
            limit = timedelta(minutes=1)
            calls = (workflow.execute_activity(load, "private" * 2000, start_to_close_timeout=limit) for _ in range(90))
            await asyncio.gather(*calls)


async def main() -> None:
    client = await Client.connect(sys.argv[1])
    runner = UnsandboxedWorkflowRunner()
    await Worker(client, task_queue="reports", workflows=[Report], activities=[load], workflow_runner=runner).run()


asyncio.run(main())
