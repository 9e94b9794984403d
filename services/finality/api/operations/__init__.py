"""What users do with a site. Each operation is one function that both its route and the command line call.

Start with `definition.py` and `scope.py`. Only `routes.py` imports the web framework, so that the command line can use
the other modules without the extra `api`.
"""
