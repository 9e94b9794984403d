"""The validating admission webhook, which makes `kubectl apply` print Finality's own messages."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import orjson

from finality.core.contracts.contract import Contract
from finality.core.errors import UsageError
from finality.features.kubernetes.client import JsonObject
from finality.features.kubernetes.resources import checked_contract, source_of, tree_of_resource
from finality.options import KubernetesOptions
from finality.runtime.certificates import check_certificate
from finality.runtime.telemetry.http_endpoints import address_of

_MAX_BYTES = 4 << 20
_TIMEOUT_S = 10.0


def review(request: JsonObject, options: KubernetesOptions, others: Sequence[Contract]) -> JsonObject:
    """The response to the request of an AdmissionReview."""
    response: JsonObject = {"uid": request["uid"], "allowed": True}
    found = request.get("object")
    before = request.get("oldObject") or {}
    if not found or not found["metadata"].get("name") or before.get("spec") == found.get("spec"):
        return response  # A change of metadata alone, such as that of a finalizer, must never be blocked.
    tree = tree_of_resource({**found, "metadata": {**found["metadata"], "namespace": request["namespace"]}}, options)
    try:
        if found["kind"] == "Source":
            source_of(tree)
        else:
            response["warnings"] = checked_contract(tree, others)[1]
    except UsageError as error:
        response |= {"allowed": False, "status": {"code": 400, "message": str(error)}}
    return response


class Webhook:
    """The webhook's HTTPS server, which runs on its own threads. Raises `UsageError`.

    `contracts` returns the applied contracts, or none while they are unknown.
    """

    def __init__(self, options: KubernetesOptions, contracts: Callable[[], Sequence[Contract]]) -> None:
        check_certificate(options.webhook_cert, options.webhook_key)
        address = address_of(options.webhook_listen, "kubernetes.webhook_listen")
        lock = threading.Lock()

        class Handler(BaseHTTPRequestHandler):
            timeout = _TIMEOUT_S

            def do_POST(self) -> None:
                """Answer one AdmissionReview."""
                try:
                    size = int(self.headers.get("Content-Length", ""))
                    if not 0 < size <= _MAX_BYTES:
                        raise ValueError(size)
                    asked = orjson.loads(self.rfile.read(size))
                    with lock:
                        response = review(asked["request"], options, contracts())
                except ValueError, KeyError, TypeError, AttributeError:
                    self.send_error(400, "The body is not an AdmissionReview of at most 4 MiB")
                    return
                body = orjson.dumps(
                    {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}
                )
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: Any) -> None:
                """Suppress the default request log."""

        class Server(ThreadingHTTPServer):
            address_family = socket.AF_INET6 if ":" in address.host else socket.AF_INET

            def finish_request(self, request: Any, client_address: Any) -> None:
                """Handle one TLS connection.

                The certificate is read each time, so that a rotated one needs no restart.
                """
                with suppress(OSError):
                    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                    context.load_cert_chain(options.webhook_cert, options.webhook_key)
                    request.settimeout(_TIMEOUT_S)
                    with context.wrap_socket(request, server_side=True) as secured:
                        super().finish_request(secured, client_address)

        try:
            self._server = Server(tuple(address), Handler)  # type: ignore[arg-type]
        except OSError as error:
            raise UsageError(f"kubernetes.webhook_listen {address}: {error.strerror}; use a free address") from None
        threading.Thread(target=self._server.serve_forever, name="webhook", daemon=True).start()

    def close(self) -> None:
        """Free the port."""
        self._server.shutdown()
        self._server.server_close()
