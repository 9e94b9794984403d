"""Plans, creates and initializes a site's Kafka topics, and defines each service's minimal permissions."""
