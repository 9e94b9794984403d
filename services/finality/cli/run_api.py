"""What `finality run api` needs beyond other services: an address, and who may come in."""

from __future__ import annotations

from pathlib import Path

from finality.cli.drills import OUT
from finality.core.errors import UsageError
from finality.drills.past import past_drills
from finality.settings import Context

try:
    from finality.api.access.issuer_routes import issuer_routes
    from finality.api.access.session_routes import session_routes
    from finality.api.intake.routes import intake_routes
    from finality.api.routes.alerts import alert_routes
    from finality.api.service import ApiOptions, ApiService
    from finality.cli.open_gate import open_gate
except ModuleNotFoundError as error:
    raise UsageError(f"the API needs the package {error.name}: install finality[api]") from None

__all__ = ["api_of"]


def api_of(
    context: Context, site: str, listen: str, cert: str, key: str, file: Path | None, drills: Path | None = None
) -> ApiService:
    """The service. drills: where reports lie. Raises `UsageError` for an address that it cannot or must not serve."""
    address, gate = open_gate(context, site, listen)
    try:
        more = [
            session_routes(gate),
            issuer_routes(gate, gate.issuer),
            intake_routes(context, gate),
            alert_routes(gate, gate.noted.listing),
        ]
        options = ApiOptions(address, gate.noted, cert, key, file, lambda: past_drills(drills or OUT), more, gate.close)
        return ApiService(context, site, gate, options)
    except BaseException:
        gate.close()
        raise
