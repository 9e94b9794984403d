title: The active site is killed under load, and comes back
rate: 1000
goals: {recovery_ms: 30000, stranded: 10000, missed: 5000}
steps:
  - {wait: 8s, do: kill, what: first}
  - {do: takeover, kind: forced}
  - {wait: 5s, do: start, what: first}
