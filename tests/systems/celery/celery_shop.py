"""A Celery application whose tasks end in every way. `submit` starts them and prints their IDs."""

import json
import os
import signal
import time

from celery import Celery

app = Celery("celery_shop", broker=os.environ["BROKER"])
app.conf.task_send_sent_event = True


@app.task
def succeed(card: str) -> str:
    return card


@app.task
def fail() -> None:
    raise ValueError("the ledger does not balance")


@app.task(soft_time_limit=1)
def soft_limit() -> None:
    time.sleep(60)


@app.task(time_limit=1)
def hard_limit() -> None:
    time.sleep(60)


@app.task(bind=True, max_retries=2)
def flaky(self, failures: int) -> None:
    if self.request.retries < failures:
        raise self.retry(exc=OSError("the bank is unreachable"), countdown=0.2)


@app.task
def crash() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def submit() -> None:
    submitted = {
        "succeed": succeed.delay("4111-1111"),
        "fail": fail.delay(),
        "soft_limit": soft_limit.delay(),
        "hard_limit": hard_limit.delay(),
        "recovers": flaky.delay(2),
        "gives_up": flaky.delay(9),
        "crash": crash.delay(),
        "expired": succeed.apply_async(("4111-1111",), expires=-1),
    }
    print(json.dumps({name: result.id for name, result in submitted.items()}))
