title: The line between the sites is cut, and both go on for a while
rate: 500
goals: {recovery_ms: 60000, stranded: 30000, missed: 20000}
steps:
  - {wait: 8s, do: cut}
  - {wait: 2s, do: takeover, kind: forced}
  - {wait: 8s, do: heal}
