"""Lets the API start in a third of the time, which would otherwise be a quarter of a story's cost.

Litestar analyses the signature of every route when it starts. Here it does so at a route's first request instead.
"""

from __future__ import annotations

from functools import cached_property, partialmethod

import litestar.router
from litestar.handlers import HTTPRouteHandler

_register = HTTPRouteHandler.on_registration
_create_model = HTTPRouteHandler.create_kwargs_model


class _LazyModel:
    def __init__(self, handler, path_parameters):
        self._handler = handler
        self._path_parameters = path_parameters

    @cached_property
    def _model(self):
        _register(self._handler, None)  # It does not use the application.
        return _create_model(self._handler, self._path_parameters)

    def __getattr__(self, name):
        return getattr(self._model, name)


def analyse_routes_lazily():
    litestar.router.deepcopy = lambda router: router  # No router is used twice.
    HTTPRouteHandler.on_registration = lambda handler, app: None
    HTTPRouteHandler.create_kwargs_model = partialmethod(_LazyModel)
