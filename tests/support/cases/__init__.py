"""Test cases on running servers: their services, load, injected faults and final verification."""
