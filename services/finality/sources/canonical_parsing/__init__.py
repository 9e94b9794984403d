"""Parses the fields, timestamps and job keys of events in Finality's own (canonical) format."""
