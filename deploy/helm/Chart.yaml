apiVersion: v2
name: finality
description: The services of one Finality site, on a Kafka and a Redis that exist
type: application
version: 2.0.0
appVersion: 2.0.0
kubeVersion: ">=1.28.0-0"
