title: For a first look, the active site is killed under a small load
partitions: 2
rate: 200
goals: {recovery_ms: 30000, stranded: 4000, missed: 2000}
steps:
  - {wait: 3s, do: kill, what: first}
  - {do: takeover, kind: forced}
  - {do: start, what: first}
