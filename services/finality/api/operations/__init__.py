"""What users do with a site. Each rule and each permission check is here once, for the routes and the commands.

An operation takes a `Caller` and a `Backend`. Start with `caller.py`. Nothing here imports the web framework, so that a
command with direct access works without the extra `api`.
"""
