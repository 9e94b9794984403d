"""A program that runs where the published ports of the sites are reached: how often the output topic tells each job.

Argument: the address of a broker. Prints as JSON how many records tell the outcome of each job, over all partitions.
"""

from __future__ import annotations

import json
import sys
from collections import Counter

from support.cases.plain_reader import read_plain


def main(servers: str, partitions: int) -> None:
    """Fails where an index does not rise, which would be a record told twice."""
    told: Counter[str] = Counter()
    for partition in range(partitions):
        rows = [row for row in read_plain(servers, "finality.outcomes", partition) if row.key]
        indexes = [row.index for row in rows]
        assert indexes == sorted(set(indexes)), f"partition {partition}"
        told.update(row.key.decode() for row in rows if row.key and row.type == "dev.finality.outcome.v1")
    print(json.dumps(told))


if __name__ == "__main__":
    main(sys.argv[1], 4)
