"""Stands in for cluster DNS and kube-proxy, from the Services and EndpointSlices of the real API server.

A name resolves to its Service's cluster IP, which is a local address of the node. From the first lookup on, the
Service's ports are relayed to a ready Pod. A wrong name, port or selector therefore fails as in a real cluster.
"""

from __future__ import annotations

import re
import socket
import struct
from contextlib import suppress
from functools import partial
from socketserver import BaseRequestHandler, UDPServer
from threading import Lock, Thread

import httpx

from support.workloads.relay import Relay

_HEADER = 12
_FOUND = 0x8580
_NO_SUCH_NAME = 0x8583
_TYPE_A = 1


class ServiceNetwork(UDPServer):
    """It answers DNS queries at port 53 of `host`."""

    def __init__(self, cluster, host):
        super().__init__((host, 53), _Query)
        self._cluster, self._relays, self._lock = cluster, {}, Lock()
        Thread(target=self.serve_forever, args=(0.2,), daemon=True).start()

    def address(self, name, namespace="default"):
        """The cluster IP of a Service, or None."""
        spec = self._get(f"/api/v1/namespaces/{namespace}/services/{name}").get("spec", {})
        if spec.get("clusterIP", "None") == "None":
            return None
        with self._lock:
            for port in spec["ports"]:
                if (place := (spec["clusterIP"], port["port"])) not in self._relays:
                    self._relays[place] = Relay(place, None)
                self._relays[place].target = partial(self._endpoint, name, namespace, port["name"])
        return spec["clusterIP"]

    def close(self):
        self.shutdown()
        self.server_close()
        for relay in self._relays.values():
            relay.close()

    def _endpoint(self, name, namespace, port):
        slices = f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
        for part in self._get(f"{slices}?labelSelector=kubernetes.io/service-name={name}").get("items", ()):
            for endpoint in part["endpoints"] or ():
                if endpoint["conditions"]["ready"]:
                    return endpoint["addresses"][0], next(row["port"] for row in part["ports"] if row["name"] == port)
        return None

    def _get(self, path):
        with suppress(httpx.TransportError):  # One test restarts the API server.
            answer = self._cluster.http.get(path)
            return answer.json() if answer.is_success else {}
        return {}


class _Query(BaseRequestHandler):
    def handle(self):
        data, connection = self.request
        labels = []
        end = _HEADER
        while length := data[end]:
            labels.append(data[end + 1 : end + 1 + length].decode())
            end += 1 + length
        service = re.fullmatch(r"([a-z0-9-]+)\.([a-z0-9-]+)\.svc\.cluster\.local", ".".join(labels).lower())
        address = service and self.server.address(*service.groups())
        has_record = bool(address) and struct.unpack_from("!H", data, end + 1)[0] == _TYPE_A
        answer = data[:2] + struct.pack("!5H", _FOUND if address else _NO_SUCH_NAME, 1, has_record, 0, 0)
        answer += data[_HEADER : end + 5]
        if has_record:  # Its name is a pointer to the question.
            answer += struct.pack("!HHHIH", 0xC000 | _HEADER, _TYPE_A, 1, 5, 4) + socket.inet_aton(address)
        connection.sendto(answer, self.client_address)
