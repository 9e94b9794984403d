"""Test harnesses for the API, alerts, action requests and fleets."""
