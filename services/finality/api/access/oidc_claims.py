"""Turns the claims of an issuer's token into a name, a role and tenants."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast, get_args

from finality.api.caller_identity import Role, Visitor
from finality.settings import IssuerOptions

__all__ = ["claim_at", "visitor_in"]

_ROLES = get_args(Role)  # The lowest role comes first.
_MAX_NAME = 200


def claim_at(claims: Mapping[str, Any], path: str) -> Any:
    """The claim at a dotted path, or None. A name that contains dots itself, such as a URL, is found too."""
    if path in claims:
        return claims[path]
    for name, inner in claims.items():
        if isinstance(inner, dict) and path.startswith(f"{name}."):
            found = claim_at(inner, path[len(name) + 1 :])
            if found is not None:
                return found
    return None


def visitor_in(claims: Mapping[str, Any], options: IssuerOptions) -> Visitor | None:
    """The caller, or None if neither the role claim nor a group gives a role.

    A caller has one role for all its tenants. It gets the highest one, and only the tenants that come with that role,
    so that being a reader of one tenant never makes it an operator there.
    """
    tenants = _words(claim_at(claims, options.tenants_claim))
    grants = [(role, tenants) for role in _words(claim_at(claims, options.role_claim)) if role in _ROLES]
    groups = _words(claim_at(claims, options.groups_claim))
    grants += [(row.role, frozenset(row.tenants)) for name, row in options.groups.items() if name in groups]
    if not grants:
        return None
    role = max((role for role, _ in grants), key=_ROLES.index)
    seen = frozenset(tenant for granted, tenants in grants if granted == role for tenant in tenants)
    name = claim_at(claims, options.name_claim)
    name = name if isinstance(name, str) and name else str(claims["sub"])
    return Visitor(name[:_MAX_NAME], cast(Role, role), None if "*" in seen else seen)


def _words(claim: Any) -> frozenset[str]:
    """Return the values of a claim that holds one string or a list of strings."""
    return frozenset([claim] if isinstance(claim, str) else map(str, claim) if isinstance(claim, list) else ())
