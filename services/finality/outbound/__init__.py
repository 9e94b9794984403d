"""The HTTP client for every request that a service sends to another system.

Alert receivers, action targets, liveness probes and the OpenID Connect issuer all go through `request.send`. It never
follows a redirect, limits the size and duration of each response, and reports whether a failed request may have
reached the server. `proxy_and_tls.py` holds what users configure: proxy, CA file and allow-list. Only `transport.py`
imports httpx, and it is loaded with the first request, so other commands do not pay for it.
"""
