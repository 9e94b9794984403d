title: The voters of the old site freeze, sleep through the takeover, and wake up
rate: 500
goals: {recovery_ms: 35000, stranded: 20000}
steps:
  - {wait: 8s, do: pause, what: first.reconciler}
  - {wait: 2s, do: takeover, kind: forced}
  - {wait: 5s, do: resume, what: first.reconciler}
