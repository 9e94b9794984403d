"""The API's side of the node agent: it takes the agents' reports, and lists nodes and interventions."""
