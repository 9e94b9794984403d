"""`finality serve`: all components of a site in one process.

`first_start.py` creates the topics of a new installation. `site_role.py` determines the site's role,
`components_by_role.py` lists the components for a role, and `supervisor.py` starts and stops them when the role
changes. `local_stack.py` adds a local stack.
"""
