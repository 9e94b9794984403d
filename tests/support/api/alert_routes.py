"""The routes for job alerts and silences, for an app that has no site behind it."""

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.routes.alerts import job_alert_routes
from finality.settings import Context


def alert_routes(access, notes=None):
    """Return the routes on these notes, or on empty ones that cannot be changed."""
    backend = Backend(lambda: Context(sites={}))
    backend.notes = notes or NoteStore()
    return job_alert_routes(backend, access)
