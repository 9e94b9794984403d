"""Maps each URL of the dashboard to its response.

Styles and modules are served below a path that contains a hash of all of them. A browser can therefore cache them
permanently, and after an upgrade no page loads a module of another release.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from hashlib import sha256
from importlib.resources import files
from importlib.resources.abc import Traversable
from string import Template
from typing import NamedTuple

_TYPES = {
    "css": "text/css; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "svg": "image/svg+xml",
}
_TITLES = {  # The title of each path. A page's module is named after its title, except for those in `_MODULES`.
    "/": "Overview",
    "/timeline": "Timeline",
    "/series": "Series",
    "/alerts": "Alerts",
    "/jobs": "Runs",
    "/jobs/{key:path}": "Run",
    "/causes": "Causes",
    "/sites": "Sites",
    "/fleets": "Fleets",
    "/nodes": "Nodes",
    "/placement": "Placement",
    "/drills": "Drills",
    "/contracts": "Contracts",
    "/contract": "Contract",
    "/deleted": "Deleted series",
    "/rejected": "Rejected records",
    "/audit": "Audit",
    "/settings": "Settings",
}
_MODULES = {"Runs": "jobs", "Run": "job", "Deleted series": "deleted", "Rejected records": "rejected"}
# The pages without a link in the navigation.
_WITHIN = {"Run": "Runs", "Series": "Overview", "Deleted series": "Overview", "Contract": "Contracts"}
_POLICY = {
    "default-src": "'none'",
    "script-src": "'self'",
    "style-src": "'self'",
    "img-src": "'self'",
    "connect-src": "'self'",
    "form-action": "'self'",
    "base-uri": "'none'",
    "frame-ancestors": "'none'",
    "require-trusted-types-for": "'script'",
    "trusted-types": "'none'",
}
_HEADERS = {
    "content-security-policy": "; ".join(f"{name} {value}" for name, value in _POLICY.items()),
    "x-content-type-options": "nosniff",
    "referrer-policy": "same-origin",
    "cross-origin-opener-policy": "same-origin",
}


class PageFile(NamedTuple):
    """The response for one path. `path` is a Litestar route, in which `{key:path}` matches any job key."""

    path: str
    content: bytes
    media_type: str
    headers: Mapping[str, str]


def page_files(prefix: str = "") -> Mapping[str, PageFile]:
    """Return every file by its path. The files contain no data, so they need no token.

    `prefix` is prepended to the pages' links.
    """
    static = dict(_files_in(files("finality.api.pages").joinpath("static")))
    document = Template(static.pop("page.html").decode())
    digest = sha256(b"\0".join(part for name in sorted(static) for part in (name.encode(), static[name])))
    folder = f"/assets/{digest.hexdigest()[:16]}"
    made = [_page(path, title, document, prefix, folder) for path, title in _TITLES.items()]
    made += [_asset(f"{folder}/{name}", content) for name, content in static.items()]
    return {file.path: file for file in made}


def _files_in(folder: Traversable, prefix: str = "") -> Iterator[tuple[str, bytes]]:
    for item in folder.iterdir():
        if item.is_dir():
            yield from _files_in(item, f"{prefix}{item.name}/")
        else:
            yield prefix + item.name, item.read_bytes()


def _page(path: str, title: str, document: Template, prefix: str, folder: str) -> PageFile:
    links = dict.fromkeys(map(_link_of, _TITLES.values()), "")
    links |= {_link_of(_WITHIN.get(title, title)): f' aria-current="{"true" if title in _WITHIN else "page"}"'}
    module = _MODULES.get(title, title.lower())
    content = document.substitute(links, title=title, module=module, base=prefix, assets=prefix + folder)
    return PageFile(path, content.encode(), "text/html; charset=utf-8", _HEADERS | {"cache-control": "no-cache"})


def _link_of(title: str) -> str:
    """Return the placeholder in a page's link, which marks it as the current one."""
    return f"at_{title.partition(' ')[0].lower()}"


def _asset(path: str, content: bytes) -> PageFile:
    kind = _TYPES[path.rpartition(".")[2]]
    return PageFile(path, content, kind, _HEADERS | {"cache-control": "public, max-age=31536000, immutable"})
