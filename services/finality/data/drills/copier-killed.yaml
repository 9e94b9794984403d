title: The copier is killed again and again, then the second site takes over
rate: 500
goals: {recovery_ms: 30000, stranded: 0}
steps:
  - {wait: 5s, do: kill, what: second.copier, times: 10, every: 2s}
  - {wait: 5s, do: takeover}
