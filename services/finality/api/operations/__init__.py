"""Implements the operations on a site, with their rules and permission checks, for both routes and commands.

An operation takes a `Caller` and a `Backend`. Start with `caller.py`. Nothing here imports the web framework, so that a
command with direct access works without the extra `api`.
"""
