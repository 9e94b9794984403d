"""Drills and their reports, as who sees all tenants and as others see them."""

from __future__ import annotations

from pathlib import Path

from finality.api.caller_identity import Principal
from support.api.api_case import ApiCase


def test_report_is_visible_only_to_callers_with_all_tenants(tmp_path: Path) -> None:
    folder = tmp_path / "drills" / "2026-03-10 #1"
    folder.mkdir(parents=True)
    (folder / "report.html").write_text("<!doctype html><title>A drill</title>")
    (tmp_path / "report.html").write_text("another file")
    figures = {"at": 1000, "scenario": "s", "verdict": "met", "certified_ms": 5, "missed": 0, "worse": []}
    figures |= {"recovery_ms": 4_700, "stranded": None}
    case = ApiCase(tmp_path, (), drills=lambda: [{"report": str(folder), **figures}])
    case.principals["acme"] = Principal("a", "admin", frozenset({"acme"}))
    with case.client() as client:
        (drill,) = client.get("/api/v1/drills").json()
        assert drill["recovery_ms"] == 4_700
        assert drill["stranded"] is None
        page = client.get(drill["report"])
        assert page.status_code == 200
        assert page.text == "<!doctype html><title>A drill</title>"
        assert page.headers["content-type"] == "text/html; charset=utf-8"
        assert "default-src 'none'" in page.headers["content-security-policy"]
        for other in ("none", "%2E%2E", "..%2F..", "report.html"):
            assert client.get(f"/api/v1/drills/{other}/report").status_code == 404, other
        assert client.get("/api/v1/drills", headers={"x-who": "acme"}).json()[0]["report"] == ""
        assert client.get(drill["report"], headers={"x-who": "acme"}).status_code == 403
    case.close()
