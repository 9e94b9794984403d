title: A planned switch under load, and back
rate: 1000
goals: {recovery_ms: 60000, pause_ms: 20000, stranded: 0}
steps:
  - {wait: 8s, do: takeover}
  - {wait: 8s, do: failback}
