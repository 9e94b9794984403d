"""Authenticates API callers by API token, browser session or OpenID Connect token.

`tokens.py` defines the stored records, `valid_tokens.py` looks up a token or cookie, and `oidc_token_validator.py`
validates the issuer's tokens. `authenticator.py` authenticates requests, `token_refresher.py` refreshes the data in the
background, and `session_routes.py` signs browsers in.
"""

from finality.api.access.build_authenticator import access_of

__all__ = ["access_of"]
