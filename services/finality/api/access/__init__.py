"""Authenticates API callers by API token, browser session or OpenID Connect token.

`tokens.py` defines the stored records, `register.py` looks up a token or cookie, and `issuer.py` validates the issuer's
tokens. `gate.py` authenticates requests, `keeper.py` refreshes the data in the background, and `session_routes.py`
signs browsers in.
"""

from finality.api.access.open_access import access_of

__all__ = ["access_of"]
