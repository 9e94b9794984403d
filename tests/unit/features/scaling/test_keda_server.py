"""What KEDA asks, asked by a gRPC client that was made from the same description."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import grpc
import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

from finality.core.errors import UsageError
from finality.features.scaling.keda_server import KedaServer
from finality.runtime.telemetry.http_endpoints import Address
from support.compiled_proto import compile_descriptors
from support.tree import PACKAGE
from support.waiting import until

SIZES = {"etl": 7, "idle": 0}
NAME = "externalscaler"


class Client:
    """Asks by name of the method."""

    def __init__(self, address: Address) -> None:
        self.channel = grpc.insecure_channel(str(address))
        pool = DescriptorPool()
        for file in FileDescriptorSet.FromString(compile_descriptors(f"{NAME}.proto")).file:
            pool.Add(file)
        self._pool = pool
        self._service = pool.FindServiceByName(f"{NAME}.ExternalScaler")

    def message(self, name: str) -> Any:
        return GetMessageClass(self._pool.FindMessageTypeByName(f"{NAME}.{name}"))

    def ask(self, method: str, fleet: str, is_stream: bool = False) -> Any:
        found = self._service.FindMethodByName(method)
        made = GetMessageClass(found.input_type)
        object_ = self.message("ScaledObjectRef")(scalerMetadata={"fleet": fleet} if fleet else {})
        request = object_ if made is type(object_) else made(scaledObjectRef=object_, metricName=f"finality-{fleet}")
        kind = self.channel.unary_stream if is_stream else self.channel.unary_unary
        answer = GetMessageClass(found.output_type).FromString
        return kind(f"/{NAME}.ExternalScaler/{method}", type(request).SerializeToString, answer)(request, timeout=30)


@pytest.fixture
def client() -> Iterator[Client]:
    server = KedaServer(SIZES.get, lambda: ", ".join(SIZES), Address("127.0.0.1", 0), "", "")
    made = Client(server.address)
    yield made
    made.channel.close()
    server.close()
    assert not server.lives


def test_the_packaged_descriptor_matches_the_proto_file() -> None:
    assert (PACKAGE / "data" / f"{NAME}.binpb").read_bytes() == compile_descriptors(f"{NAME}.proto")


def test_the_metrics_make_keda_scale_to_the_fleet_size(client: Client) -> None:
    (spec,) = client.ask("GetMetricSpec", "etl").metricSpecs
    (value,) = client.ask("GetMetrics", "etl").metricValues
    assert spec.metricName == value.metricName == "finality-etl"
    assert value.metricValueFloat / spec.targetSizeFloat == value.metricValue / spec.targetSize == 7
    assert [client.ask("IsActive", fleet).result for fleet in SIZES] == [True, False]


def test_the_stream_reports_activity_changes(client: Client) -> None:
    stream = client.ask("StreamIsActive", "idle", is_stream=True)
    assert next(stream).result is False
    SIZES["idle"] = 2
    try:
        assert next(stream).result is True
    finally:
        SIZES["idle"] = 0
    assert next(stream).result is False
    stream.cancel()


@pytest.mark.parametrize(
    ("fleet", "said"), [("elt", "fleet 'elt' does not exist or cannot be scaled"), ("", "has no 'fleet'")]
)
def test_an_unknown_fleet_returns_not_found_with_the_known_fleets(client: Client, fleet: str, said: str) -> None:
    with pytest.raises(grpc.RpcError, match="known fleets: etl, idle") as caught:
        client.ask("GetMetrics", fleet)
    assert caught.value.code() is grpc.StatusCode.NOT_FOUND
    assert said in caught.value.details()


def test_an_address_in_use_is_a_usage_error(client: Client) -> None:
    first = KedaServer(SIZES.get, str, Address("127.0.0.1", 0), "", "")
    try:
        with pytest.raises(UsageError, match="cannot bind to this address"):
            KedaServer(SIZES.get, str, first.address, "", "")
    finally:
        first.close()
    until(lambda: not first.lives, "its end")
