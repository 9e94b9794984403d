"""Observability of a running service: its health, its metrics, its traces, and the HTTP endpoints."""
