title: Everything of the old site freezes, is replaced, and goes on as if nothing had happened
rate: 500
goals: {recovery_ms: 35000, stranded: 20000}
steps:
  - {wait: 8s, do: pause, what: first.reconciler}
  - {do: pause, what: first.ingest}
  - {do: pause, what: second.copier}
  - {wait: 2s, do: takeover, kind: forced}
  - {wait: 5s, do: resume, what: second.copier}
  - {do: resume, what: first.ingest}
  - {do: resume, what: first.reconciler}
