"""Monitors Finality itself. It sends system alerts to receivers, and a heartbeat to an external monitor.

Start with `monitor.py`. The manual's page is docs/monitor/SYSTEM-ALERTS.md.
"""
