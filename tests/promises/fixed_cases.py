"""The days and stories that the tests play."""

from pathlib import Path

SEEDS = (1, 2, 3, 4, 5)  # CI plays the first one.
# In seed 12, a run reports its ending after its slot was missed. In seed 53, a run starts during an outage and hangs.
# In the last three, an upstream run hangs through an outage, a dependant's wait for evidence ends in an outage, and a
# failover loses the job of a missed slot.
# The seeds from 770,000 have a rerun that fails late, a root that is cancelled in a gap, and a miss during a failover.
# In seed 500,043, the new site has not yet certified its first entry when its validator completes a failover.
# In 500,085, a failover loses the reports of a rerun. In 500,093, the rerun of an overdue run fails after a recovery.
REGRESSION_DAYS = (
    12,
    53,
    770_016,
    770_018,
    770_034,
    500_043,
    500_085,
    500_093,
    100_000_040,
    100_000_125,
    100_000_176,
    101_000_018,  # A cancelled run gets its root only with a later entry.
    101_000_030,  # A failover loses an ending and its alert.
    101_000_161,  # A late ending belongs to a slot that a failover has left unjudged.
    101_000_177,  # A run fails after a failover has lost its start and its expiry.
    101_000_190,  # A run that is reported after its slot was missed cannot be judged.
    101_000_218,  # An upstream run that was silent since a gap ends between the outcomes of its dependants.
    101_000_262,  # A slot is missed because of an upstream run whose failure was lost.
    *(101_000_067, 101_000_078, 101_000_098, 101_000_100),  # The judge can misread these outages and failovers.
    101_000_330,  # a failover loses a failure and the request for its rerun, which fails too
    101_000_396,  # the root cause is upstream of a series that has never run
    101_000_432,  # a make-up run succeeds after the late run of its slot has failed
    101_000_469,  # an upstream miss joins an alert that has had five updates
    993_015,  # the request for a make-up run crosses the first report of the slot's own run
    102_000_016,  # a silenced slot joins a notice that was sent
    123_000_116,  # a failover loses the request for a rerun, which fails before its job has an outcome
    200_000_027,  # a failover loses the success that had recovered a flapping alert
    200_000_040,  # a dependant misses while the late ending of its upstream run is settling
    994_007,  # a failover loses the start of a run that ends within the grace period of the next, empty slot
)
SAVED_STORIES = sorted(Path(__file__).with_name("saved").glob("*.json"))
