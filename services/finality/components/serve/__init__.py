"""`finality serve`: all components of a site in one process.

`first_start.py` creates the topics of a new installation. `role.py` determines the site's role, `plan.py` lists the
components for a role, and `supervisor.py` starts and stops them when the role changes. `local.py` adds a local stack.
"""
