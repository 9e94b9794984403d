"""In-memory models of Kafka, Redis and the network, on which the simulator runs the real services."""
