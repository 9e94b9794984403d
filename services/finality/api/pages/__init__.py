"""The dashboard: static files that the API process serves, and that use the HTTP API like any other client.

There is no build step, and the pages load nothing from other hosts. Each page has a stable URL and a module that
declares its requests and renders the responses. `static/run.js` runs that module and keeps the page up to date.
"""

from finality.api.pages.page_files import PageFile, page_files

__all__ = ["PageFile", "page_files"]
