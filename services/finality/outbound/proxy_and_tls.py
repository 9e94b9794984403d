"""How a request reaches its server: the proxy, the trusted CAs and the URLs that may be requested."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import urlsplit

from finality.core.errors import UsageError
from finality.outbound.allow_list import is_allowed

if TYPE_CHECKING:
    from ssl import SSLContext


DIRECT = "none"
ENVIRONMENT = "environment"
_LOOPBACK = ("127.0.0.1", "localhost", "::1")


class Route(NamedTuple):
    """The proxy, TLS settings and allow-list of outbound requests.

    - `proxy`: `DIRECT`, `ENVIRONMENT` or a URL.
    - `ca_file`: a PEM file with CAs to trust.
    - `allowed`: the URL prefixes that may be requested. None allows all.
    - `system_cas`: whether the system's CAs are trusted in addition to those in `ca_file`.
    - `cert_file`, `key_file`: a client certificate and its key, as PEM files.
    """

    proxy: str = DIRECT
    ca_file: str = ""
    allowed: tuple[str, ...] | None = None
    system_cas: bool = True
    cert_file: str = ""
    key_file: str = ""

    def __repr__(self) -> str:
        """Leaves out the proxy's credentials."""
        return f"Route(proxy={self.proxy.rpartition('@')[2]!r}, ca_file={self.ca_file!r}, allowed={self.allowed!r})"

    def allows(self, url: str) -> bool:
        """Whether the allow-list permits a request to this URL."""
        return self.allowed is None or is_allowed(url, self.allowed)

    def proxy_for(self, url: str) -> str:
        """The URL of the proxy for a request, or "" for a direct connection.

        Hosts in `no_proxy` are reached directly. So is plain HTTP to this machine, because the settings accept it for
        secrets on the grounds that it never crosses a network.
        """
        parts = urlsplit(url)
        if self.proxy == DIRECT or (parts.scheme == "http" and parts.hostname in _LOOPBACK):
            return ""
        from urllib.request import getproxies, proxy_bypass  # slow to import, and most commands send no request

        proxy = getproxies().get(parts.scheme, "") if self.proxy == ENVIRONMENT else self.proxy
        if not proxy or proxy_bypass(parts.netloc.rpartition("@")[2]):
            return ""
        return proxy if "://" in proxy else f"http://{proxy}"

    def tls_context(self) -> SSLContext:
        """Build a TLS context. It reads the CAs each time, so a rotation needs no restart.

        Raises `OSError` for an unusable file.
        """
        import ssl

        context = ssl.create_default_context(cafile=None if self.system_cas else self.ca_file or None)
        # The strict check would reject private CAs that lack key identifiers, as in older EKS clusters.
        if self.ca_file or os.environ.get("SSL_CERT_FILE"):
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if not self.system_cas:
            return context
        if self.ca_file:
            context.load_verify_locations(self.ca_file)
        if self.cert_file:
            context.load_cert_chain(self.cert_file, self.key_file or None, password=str)  # It must never prompt.
        return context

    def checked(self, section: str) -> Route:
        """Return this route, or raise `UsageError` if its CA file is unusable. `section` is the configuration table
        that set it.

        A service calls this when it starts. The loader does not, since other machines need not have the file.
        """
        if self.ca_file:
            import ssl

            try:
                self._replace(system_cas=False).tls_context()
            except (OSError, ValueError) as error:
                is_unreadable = isinstance(error, OSError) and not isinstance(error, ssl.SSLError)
                reason = getattr(error, "strerror", "") if is_unreadable else "it holds no valid certificate"
                raise UsageError(
                    f"{section}.ca_file {self.ca_file} cannot be used: {reason}; specify a PEM file of CA certificates"
                ) from None
        return self


def is_proxy_url(text: str) -> bool:
    """Whether the text has the form `http[s]://[user:password@]host[:port]`."""
    try:
        parts = urlsplit(text)
        has_server = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
    is_plain = text.isascii() and text.isprintable() and " " not in text and text.count("@") <= 1
    return has_server and is_plain and parts.path in ("", "/") and not parts.query and not parts.fragment
