# Nightly training and scoring of models: what each run of either kind owes.
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly-models, namespace: acme}
spec:
  selector: {source: canonical, labels: {team: models}}
  targetState:
    phase: SUCCEEDED
    metrics:
      accuracy: "≥ 0.92"
      throughput: ">= 1200 req/s"
  limits: {runTime: 3h, retries: 2}
  deadline: 6h          # from the first word about a run
  settle: none          # an ending is final at once; what comes later amends it
