# Prefect 3 flow runs and task runs, from Prefect's state change events.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: prefect}
spec:
  topics: []  # The relay sends the events over HTTP. Add a topic if you forward them to Kafka instead.
  # Heartbeats and events about other resources have no state.
  where: {'resource["prefect.state-type"]': "*"}
  id: {cel: "record.resource['prefect.resource.id'].split('.')[2]"}
  name: resource["prefect.resource.name"]
  at: occurred
  # The latest state wins, so that a run that is retried after it failed is open again.
  revision: {from: occurred, format: rfc3339}
  attempt: resource["prefect.run-count"]
  startedAt: {cel: "record.resource['prefect.state-type'] == 'RUNNING' ? record.occurred : null"}
  phase:
    join: ['resource["prefect.state-type"]', 'resource["prefect.state-name"]']
    map:
      SCHEDULED/AwaitingRetry: RETRYING
      SCHEDULED/*: PENDING
      PENDING/*: PENDING
      RUNNING/*: RUNNING
      PAUSED/*: PAUSED
      CANCELLING/*: CANCELLING
      CANCELLED/*: CANCELLED
      COMPLETED/RolledBack: FAILED  # The task ran, but its transaction has undone the work.
      COMPLETED/Skipped: SKIPPED
      COMPLETED/*: SUCCEEDED
      FAILED/*: FAILED
      CRASHED/*: FAILED
  word: resource["prefect.state-name"]
  reason:
    from: resource["prefect.state-name"]
    map: {TimedOut: TIMEOUT, Crashed: CRASHED, Failed: ERROR, RolledBack: ROLLED_BACK}
  message:
    cel: >-
      record.resource['prefect.state-type'] in ['FAILED', 'CRASHED', 'CANCELLED']
      ? record.resource['prefect.state-message'] : null
  labels:
    flow: related[prefect.resource.role=flow]["prefect.resource.name"]
    deployment: related[prefect.resource.role=deployment]["prefect.resource.name"]
    work_pool: related[prefect.resource.role=work-pool]["prefect.resource.name"]
  types:
    - where: {event: "prefect.flow-run.*"}
      kind: flow-run
      series: related[prefect.resource.role=flow]["prefect.resource.name"]
      labels:
        # The scheduler tags its runs, an automation is a run's creator, and a subflow belongs to a task run.
        trigger:
          from:
            - related[prefect.resource.id=prefect.tag.auto-scheduled]["prefect.resource.id"]
            - related[prefect.resource.role=creator]["prefect.resource.id"]
            - related[prefect.resource.role=task-run]["prefect.resource.id"]
          map: {prefect.tag.auto-scheduled: scheduled, prefect.automation.*: event, prefect.task-run.*: upstream}
    # A task run's name has a random suffix, and its key ends with a hash of the code. Neither belongs in the series.
    - where: {event: "prefect.task-run.*", 'related[prefect.resource.role=flow]["prefect.resource.name"]': "*"}
      kind: task-run
      series:
        from: related[prefect.resource.role=flow]["prefect.resource.name"]
        cel: value + '.' + record.payload.task_run.task_key.split('-')[0]
      parentKind: flow-run
      parent:
        from: related[prefect.resource.role=flow-run]["prefect.resource.id"]
        cel: value.split('.')[2]
    - where: {event: "prefect.task-run.*"}
      kind: task-run
      series: {cel: "record.payload.task_run.task_key.split('-')[0]"}
