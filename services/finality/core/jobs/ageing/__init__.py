"""Keeps the fold's state bounded by evicting finished jobs, closing silent jobs and limiting each tenant's
open jobs.
"""
