"""Receives the reports of node agents, and lists nodes and the agents' interventions."""
