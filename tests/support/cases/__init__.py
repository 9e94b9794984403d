"""A case on running servers: its services, its load, its faults, and the judgement at the end."""
