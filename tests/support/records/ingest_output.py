"""Reads the input records that ingest writes."""

from finality.core.records import KIND, PACK


def unpacked(written):
    """The partition and the value of each event or dead letter, with every pack split into its events."""
    return [
        (out.partition, value)
        for out in written
        for value in (out.value.split(b"\n") if (KIND, PACK) in out.headers else [out.value])
    ]
