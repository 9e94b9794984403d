title: The Redis of the new site is emptied just before it takes over
rate: 500
goals: {recovery_ms: 45000, stranded: 0}
steps:
  - {wait: 8s, do: flush-redis, what: second}
  - {do: takeover}
  - {do: flush-redis, what: second}
