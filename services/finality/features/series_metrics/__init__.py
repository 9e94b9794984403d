"""Provides Prometheus metrics for each series. Nothing is computed unless their route is scraped.

Start with `exposition.py`, which writes them. Their query is in `index/series_figures.py`.
"""
