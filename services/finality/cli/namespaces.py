"""The tenant that a command gives to a document's `metadata.namespace`."""

from __future__ import annotations

from functools import cache

import typer

from finality.core.contracts.kubernetes_resources import TenantOf
from finality.settings import offline_context


def tenants_of(ctx: typer.Context) -> TenantOf:
    """Return a function that maps a namespace to its tenant.

    It reads the configuration, if there is one, only when called.
    """
    config = (ctx.obj or {}).get("config")

    @cache
    def tenant_of(namespace: str) -> str:
        context = offline_context(config)
        return context.kubernetes.tenant_of(namespace) if context else namespace

    return tenant_of
