# These values suit a few thousand jobs a day. One Pod runs the whole site, so no second voter checks its results.
config: |
  [sites.primary]
  kafka = {"bootstrap.servers" = "kafka:9092"}
  redis = {url = "redis://redis:6379/0"}
  voters = ["r0"]
serve:
  enabled: true
