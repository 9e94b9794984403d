"""Prints the number of outcome records for each job in the output topic, over all partitions, as JSON.

Run it in the network namespace that has the sites' published ports. Its argument is the address of a broker.
"""

from __future__ import annotations

import json
import sys
from collections import Counter

from support.cases.plain_reader import read_output_topic


def main(servers: str, partitions: int) -> None:
    """Fails if the indexes do not strictly increase, which would mean a duplicate record."""
    counts: Counter[str] = Counter()
    for partition in range(partitions):
        rows = [row for row in read_output_topic(servers, "finality.outcomes", partition) if row.key]
        indexes = [row.index for row in rows]
        assert indexes == sorted(set(indexes)), f"partition {partition}"
        counts.update(row.key.decode() for row in rows if row.key and row.type == "dev.finality.outcome.v1")
    print(json.dumps(counts))


if __name__ == "__main__":
    main(sys.argv[1], 4)
