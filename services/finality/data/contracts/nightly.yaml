# A nightly model run, everything that a contract can say about it.
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly-etl, namespace: default}
spec:
  selector: {source: openlineage, kind: run, job: "prod.daily.*", labels: {team: data}}
  targetState:
    phase: SUCCEEDED
    metrics:            # decimal numbers in the unit's base: s, B, req/s, %
      accuracy: "≥ 0.92"
      throughput: ">= 1200 req/s"
  limits: {runTime: 1h, latency: 800ms, retries: 2}
  deadline: 6h          # log time since the first record
  settle: 30s           # an ending must stand that long before it is final
  reconcilePolicy: eventual
  ordering: {revisions: contiguous, holdMax: 64, holdFor: 60s}
  predicates:
    - {name: rows, cel: "rows_out > 0"}
  jobLease: {ttl: 90s, keepAlive: 30s, longestStep: 60s}
  livenessProbe:
    httpGet: {url: "http://model/healthz", period: 10s, failureThreshold: 3}
  compensations:        # "on" in quotes: some YAML readers (kubectl's too) take it for a truth value
    - {"on": VIOLATED, action: rerun-step, backoff: 10s, budget: 2}
    - {"on": UNPROVEN, action: repull-input, backoff: 30s, budget: 1}
