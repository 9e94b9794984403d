# A few thousand jobs a day: one pod runs the whole site. It has one voter, so no second voter checks its results.
config: |
  [sites.primary]
  kafka = {"bootstrap.servers" = "kafka:9092"}
  redis = {url = "redis://redis:6379/0"}
  voters = ["r0"]
serve:
  enabled: true
index:
  persistent: true # needs a default StorageClass, or index.storageClass
