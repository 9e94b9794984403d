apiVersion: v2
name: finality
description: The services of one Finality site, on a Kafka and a Redis that exist
type: application
version: 0.2.0
appVersion: 0.1.0.dev0
kubeVersion: ">=1.28.0-0"
