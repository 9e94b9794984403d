"""Generates `schemas/openapi.json` from the API's structs and routes.

Run this module as a program to rewrite the file.
"""

from __future__ import annotations

import json
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from finality.api.access.oidc_login_routes import issuer_routes
from finality.api.access.session_routes import session_routes
from finality.api.access.token_routes import token_routes
from finality.api.intake.destination import health_routes
from finality.api.intake.routes import intake_routes
from finality.api.intake.script_routes import script_routes
from finality.api.nodes.routes import agent_routes
from finality.api.routes.receivers import receiver_routes
from finality.settings import Context
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase

DOCUMENT = Path(__file__).parents[2] / "schemas" / "openapi.json"


def api_document() -> dict[str, Any]:
    """The document that the running API serves at `/api/v1/openapi.json`."""
    unused: Any = None  # The routes are only described, so their dependencies are never called.
    with TemporaryDirectory() as folder:
        more = [
            health_routes(unused),
            session_routes(unused),
            token_routes(unused),
            receiver_routes(unused, unused),
            issuer_routes(unused, None),
            intake_routes(Context(sites={}), unused, unused),
            script_routes(unused, unused),
            agent_routes(unused, unused),
            alert_routes(unused),
        ]
        case = ApiCase(Path(folder), (), more=more)
        with case.client() as client:
            found: dict[str, Any] = client.get("/api/v1/openapi.json").json()
        case.close()
    return found


if __name__ == "__main__":
    DOCUMENT.write_text(json.dumps(api_document(), indent=1, sort_keys=True, ensure_ascii=False) + "\n", "utf-8")
