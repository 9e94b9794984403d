# The small setup: one Kafka broker, one Valkey and one Finality process. See docs/operate/DEPLOYMENT.md.
name: finality-small

services:
  kafka-primary:
    extends: {file: servers.yaml, service: kafka}
    environment: {KAFKA_ADVERTISED_LISTENERS: "INSIDE://kafka-primary:9092"}
    volumes: ["kafka-primary:/var/lib/kafka/data"]
    networks: [primary]
  valkey-primary:
    extends: {file: servers.yaml, service: valkey}
    networks: [primary]
  finality: # It reports itself as unhealthy, and serves no dashboard, until the first API token exists.
    image: ${FINALITY_IMAGE:-finality:latest}
    command: [serve, --listen, "0.0.0.0:8080", --partitions, "${PARTITIONS:-8}", --index, /var/lib/finality/index.sqlite]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
    mem_limit: 1g
    ports: ["127.0.0.1:8080:8080"]
    tmpfs: [/var/tmp]
    volumes: ["./small.toml:/etc/finality/finality.toml:ro", "index:/var/lib/finality"]
    networks: [primary]
    depends_on:
      kafka-primary: {condition: service_healthy}
      valkey-primary: {condition: service_healthy}

networks:
  primary:

volumes:
  kafka-primary:
  index:
