# Celery tasks, from the events that workers send when they run with --task-events.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: celery}
spec:
  topics: []  # Add the topic that you forward the events to, or send them over HTTP.
  where: {type: "task-*"}
  kind: task
  id: uuid
  # Only task-sent and task-received carry the name.
  name: name
  series: name
  parent: parent_id
  at: {from: timestamp, unit: s}
  # The latest event of a worker wins, because the broker can deliver a task again after it has failed.
  # task-sent always comes first, because the sender has its own clock. A success counts as five seconds later,
  # because the worker of the previous attempt may report its retry only after a short task has finished elsewhere.
  revision:
    cel: >-
      record.type == 'task-sent' ? 0
      : int((double(record.timestamp) + (record.type == 'task-succeeded' ? 5.0 : 0.0)) * 1000000.0)
  phase:
    from: type
    map:
      task-sent: PENDING
      task-received: PENDING
      task-started: RUNNING
      task-retried: RETRYING
      task-cancelled: RETRYING  # The worker lost its connection, and the broker delivers the task again.
      task-succeeded: SUCCEEDED
      task-failed: FAILED
      task-revoked: CANCELLED
  message: exception
  labels: {queue: queue}
  metrics: {runtime_s: runtime}
  types:
    # Endings carry no retry count, so Finality counts attempts by their start times.
    - where: {type: task-started}
      startedAt: {from: timestamp, unit: s}
      labels: {worker: hostname}
    - where: {type: task-failed}
      reason: {from: exception, map: {"*TimeLimitExceeded(*": TIMEOUT, "WorkerLostError(*": WORKER_LOST}, default: ERROR}
    - where: {type: task-revoked}
      reason: {from: expired, map: {"true": EXPIRED}, default: USER}
    - where: {type: task-rejected}
      phase: {from: requeue, map: {"true": RETRYING, "false": FAILED}}
      word: type
      reason: {value: REJECTED}
    - {}
