"""The document that is checked in is the one that the API gives."""

from __future__ import annotations

import json

from support.api_document import DOCUMENT, api_document


def test_the_document_is_up_to_date() -> None:
    """After a change on purpose: `PYTHONPATH=tests python tests/support/api_document.py` writes it again."""
    assert json.loads(DOCUMENT.read_text("utf-8")) == api_document()


def test_every_route_documents_its_error_responses() -> None:
    for path, methods in api_document()["paths"].items():
        for method, operation in methods.items():
            answers = operation["responses"]
            is_health_check = path.startswith("/api/v1/health/")  # It has no input, no token and no rate limit.
            assert ({"503"} if is_health_check else {"400", "401", "429", "503"}) <= set(answers), (path, method)
            for code, answer in answers.items():
                kinds = list(answer.get("content", {}))
                assert code < "400" or kinds == ["application/problem+json"], (path, method, code)
