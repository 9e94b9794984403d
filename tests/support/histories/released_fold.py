"""A script that folds histories with the source of release e615541a, so it imports nothing from the tests.

It reads pickled histories from its standard input, and writes the pickled path of its package and one trace for each
history to its standard output. `test_released_hashes.py` describes a trace.
"""

import pickle
import sys
from hashlib import sha256

import finality
from finality.core.log.accept_input import Home
from finality.core.quorum.replica import Replica
from finality.core.records import Record


def trace(records, state_every):
    replica = Replica(records[0][1], 0, Home("primary", 1))
    steps = []
    for left, record in zip(reversed(range(len(records))), records, strict=True):
        replica.feed(Record(0, 0, *record))
        rows = [(row.entry, row.chain.hex(), row.input_chain.hex()) for row in replica.window]
        replica.window.clear()
        state = "" if left % state_every else sha256(b"\n".join(sorted(replica.fold.state.items()))).hexdigest()
        steps.append((rows, state))
    return steps


if __name__ == "__main__":
    histories, state_every = pickle.load(sys.stdin.buffer)
    pickle.dump((finality.__file__, [trace(records, state_every) for records in histories]), sys.stdout.buffer)
