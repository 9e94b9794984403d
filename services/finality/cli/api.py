"""`finality api`: manage the tokens of the HTTP API."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

import msgspec
import typer

from finality.api.documents.settings import ALL, CreatedToken, TokenList, TokenRequest
from finality.cli.output import AsJson, note, plain, show_json, show_table
from finality.cli.target import Target, routed, with_target
from finality.client import Finality

__all__ = ["app"]

app = typer.Typer(no_args_is_help=True, help="Manage access to the HTTP API.")
token = typer.Typer(no_args_is_help=True, help="Create, list and revoke API tokens.")
app.add_typer(token, name="token")


class Role(StrEnum):
    """The role of a token. Each role includes the one before it, except `producer`, which can only send events."""

    READER = "reader"
    OPERATOR = "operator"
    ADMIN = "admin"
    PRODUCER = "producer"


@token.command()
@with_target(site=False)
def add(
    target: Target,
    name: Annotated[str, typer.Option(help="Name of the token, shown in lists and logs.")],
    role: Annotated[Role, typer.Option(help="Role of the token. A producer can only send events.")],
    tenant: Annotated[list[str], typer.Option(help=f"Tenant whose jobs the token can access, or '{ALL}' for all.")],
    expires: Annotated[str, typer.Option(help="Lifetime, such as 90d. Default: no expiry.")] = "",
    as_json: AsJson = False,
) -> None:
    """Create a token and print it. It is shown only once, because only its hash is stored.

    Example: finality api token add --role reader --tenant acme --name grafana --expires 90d
    """
    made = target.run(_create_token, TokenRequest(name, role.value, tenant, expires))
    if made.ends and not expires:
        note(f"this token expires together with your own access, at {made.ends}")
    if as_json:
        show_json({"id": made.id, "name": name, "token": made.token})
        return
    note("save this token now; it will not be shown again")
    typer.echo(made.token)


@token.command("list")
@with_target(site=False)
def show(target: Target, as_json: AsJson = False) -> None:
    """List valid tokens and when each was last used, to the hour.

    Example: finality api token list
    """
    found = target.run(_list_tokens)
    rows = msgspec.to_builtins(found.tokens)
    if as_json:
        show_json({"tokens": rows})
    else:
        cells = [[", ".join(cell) if isinstance(cell, list) else cell for cell in row.values()] for row in rows]
        show_table(("name", "id", "role", "tenants", "created", "expires", "last used"), cells)


@token.command()
@with_target(site=False)
def remove(target: Target, name: Annotated[str, typer.Argument(help="Name or ID of the token.")]) -> None:
    """Revoke a token. The token and its sessions stop working within seconds.

    Example: finality api token remove grafana
    """
    target.run(_revoke_token, name)
    note(f"token {plain(name)} was removed")


@routed("tokens:create_token")
def _create_token(client: Finality, request: TokenRequest) -> CreatedToken:
    return client.create_token(request.name, request.role, request.tenants, request.expires)


@routed("tokens:list_tokens")
def _list_tokens(client: Finality) -> TokenList:
    return client.tokens()


@routed("tokens:revoke_token")
def _revoke_token(client: Finality, name: str) -> None:
    client.revoke_token(name)
