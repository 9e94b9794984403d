# Prefect 3 flow runs and task runs, from Prefect's state change events.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: prefect}
spec:
  topics: []  # Add the topic that you forward the events to, or send them over HTTP.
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
      COMPLETED/*: SUCCEEDED
      FAILED/*: FAILED
      CRASHED/*: FAILED
  word: resource["prefect.state-name"]
  reason:
    from: resource["prefect.state-name"]
    map: {TimedOut: TIMEOUT, Crashed: CRASHED, Failed: ERROR}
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
    - where: {event: "prefect.task-run.*"}
      kind: task-run
