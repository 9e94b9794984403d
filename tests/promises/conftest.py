"""The days and stories that CI plays. They are played once, and several test files read the results."""

from pathlib import Path

import pytest

from promises.processes import play

# In seed 12, a run reports its ending after its slot was missed. In seed 53, a run starts during an outage and hangs.
# In the last three, an upstream run hangs through an outage, a dependant's wait for evidence ends in an outage, and a
# failover loses the job of a missed slot.
# The seeds from 770,000 have a rerun that fails late, a root that is cancelled in a gap, and a miss during a failover.
# In seed 500,043, the new site has not yet certified its first entry when its validator completes a failover.
# In 500,085, a failover loses the reports of a rerun. In 500,093, the rerun of an overdue run fails after a recovery.
DAYS = (
    *range(1, 6),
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
    101_000_262,  # A slot is missed behind an upstream run whose failure was lost.
    *(101_000_067, 101_000_078, 101_000_098, 101_000_100),  # The judge can misread these outages and failovers.
    101_000_330,  # a failover loses a failure and the request for its rerun, which fails too
    101_000_396,  # the root lies behind a series that has never run
    101_000_432,  # a make-up run succeeds after the late run of its slot has failed
    101_000_469,  # an upstream miss joins an alert that has had five updates
)
STORIES = {
    "500041.14": "a rerun with more labels than the limit allows",
    "500021.19": "a silent run that is closed after later successes",
    "500032.5": "a dependant that gets its outcome after a restart, when its root has recovered",
    "500037.5": "the budget of a dependant below its threshold",
    "500041.9": "a budget whose overdue run ends after the alert",
    "500046.1": "a series that gets an alert of its own after an edit of groupBy",
    "500001.18": "a silence that ends after a warning about a budget",
    "500018.8": "a rerun that hangs through a stop of eight days",
    "500041.7": "a cancelled rerun of a missed slot, before the outcome of a later success",
    "500050.4": "a miss that joins an opening while the receiver answers 503",
    "500051.11": "a contract that is applied just before an outage",
    "500070.18": "a budget that joins an alert whose runs have recovered",
    "500097.3": "a closed miss whose outcome comes after a stop of a month",
    "500097.5": "a cancelled rerun of a failed run without a contract",
    "6.10": "a cancelled rerun",
    "6.15": "a failure threshold",
    "7.1": "a restart in a budget",
    "7.5": "a dependant that fails after a warning about a budget",
    "11.15": "a success during a further attempt that then becomes overdue",
    "13.16": "an overdue run that fails and waits for an action, and a further attempt that hangs at a quiet site",
    "500063.9": "a key that is used again while the miss of its earlier run is still failing",
    "500084.20": "a key that is used again while the excused miss of its earlier run is in an open alert",
    "15.5": "a success between two failed reruns",
    "22.10": "an overdue run that ends after its alert, and gets an action",
    "300001.4": "a removed contract whose series fails again",
    "300001.15": "a budget that burns while its miss's alert is silenced",
    "300006.6": "a success while an expired run waits for an action",
    "300007.13": "a key that is used again after its run had come late for a slot",
    "300015.15": "spools that deliver a dependant before its upstream run",
    "500001.12": "a planned update whose miss is forgotten during a long stop",
    "500064.13": "a make-up run that fails for a run whose success is reported late",
    "101000000.4": "a run that hangs and is reported after its slot was missed",
    "101000002.18": "an alert that ends and returns while its receiver is down",
    "101000004.19": "an overdue run whose rerun ends after a recovery",
    "101000010.1": "a key that is used again after its earlier run burned a budget",
    "101000011.11": "the first run of an interval within the grace period of an older slot",
    "101000015.18": "a removal while a run that reports only its end is open",
    "101000017.13": "a late success whose start arrives after its outcome",
    "101000027.7": "a further attempt that becomes overdue far down the list of jobs",
    "101000027.11": "a series that only fails after an edit of groupBy",
    "101000032.6": "a skipped run that waits for a ticket",
    "101000033.16": "a message that lists two runs with one key",
    "101000038.1": "starts that arrive after their endings have settled",
    "101000043.13": "an edit that reads the ending of a late run again, without its start",
    "101000043.14": "two rounds of the services just under a second apart",
    "101000048.19": "a contract that is applied while a run with too many labels is open",
    "101000051.5": "misses that have already recovered reopen an alert after a backlog",
    "101000057.2": "a missed slot joins an alert before its ticket is filed",
    "101000062.20": "a root misses after its dependant's contract was removed",
    "101000072.6": "a rerun starts after the run's outcome, and hangs",
    "101000078.1": "an edit shortens the grace period after a run has started early",
    "101000083.14": "the site stops for eight days between an opening and its ending",
    "101000105.10": "two requests in a row are not approved",
    "101000110.18": "a recovered root takes one of the five places in a message",
    "101000115.7": "a shared upstream run reports again after a gap",
    "101000121.13": "two edits fall into the grace period of one slot",
    "101000122.1": "a ticket for a missed slot is filed before the observer sees the slot",
    "101000133.15": "a missed slot that recovers before its late run has reported",
    "101000167.5": "an edit from successEvery to cron reads a failed run as a start",
    "101000073.15": "a run whose count in the report depends on an outage",
    "101000191.3": "a silence stops the retries of an opening whose responses were lost",
    "101000192.19": "a gap ends just before a dependant without an upstream run starts",
    "101000207.3": "an alert is closed while a later miss is silenced",
    "101000209.15": "an operator asks for a rerun just before the company closes",
    "101000235.16": "the rerun of an earlier failure hangs just after a later run has been announced",
    "101000251.1": "a contract that selects by job name misses its first slot",
    "101000277.6": "an overdue run fails after a success of its contract, and waits for an approval",
    "101000277.18": "a rerun of a missed interval ends after a late run",
    "101000288.10": "a missed interval and the run before it count separately",
    "101000298.5": "a run ends late just after its quarantine",
    "101000305.18": "a silence begins after one receiver has an opening, while the other is down",
    "101000314.1": "a success starts between the last tick and a failure whose rerun is cancelled",
    "101000314.5": "a key is used again just before its old miss recovers",
    "101000317.11": "a late report burns a budget before the run's true miss",
    "101000317.19": "an overdue run joins an alert between two polls of the observer",
    "101000325.12": "a key is used again after its contract was removed",
    "101000338.2": "a run reports late and fails while its missed slot waits for a ticket",
    "101000345.17": "a receiver first hears of an incident after its root has recovered",
    "101000349.15": "an alert with a budget ends and returns while a receiver is down",
    "101000356.18": "a forecast uses runs from before a limit was shortened",
    "101000369.14": "a retired series is started by hand just after a slot",
    "101000375.13": "a late run fails after its unnamed slot has recovered",
    "101000392.6": "a miss changes its cause while its update is retried",
    "101000413.18": "a run is closed two seconds after its start",
    "101000423.2": "an interval counts from a run that was reported after its slot was missed",
    "101000451.3": "a root that had not run, and a script that has no key when the story ends",
    "101000455.19": "an excused alert returns before its ending is sent",
    "101000461.7": "the budget of a routed dependant joins a silenced incident",
    "101000470.13": "a script is started by hand just after its schedule was removed",
}
STORY_SEEDS = 5
SAVED = Path(__file__).with_name("saved")


@pytest.fixture(scope="session")
def days(tmp_path_factory):
    return play(tmp_path_factory.mktemp("days"), "--only", "days", "--seed", *DAYS)


@pytest.fixture(scope="session")
def stories(tmp_path_factory):
    """The first stories, those in which rarer bugs have appeared, and the saved ones."""
    folder = tmp_path_factory.mktemp("stories")
    results = play(folder, "--only", "stories", "--seeds", STORY_SEEDS)
    further = STORIES.keys() - {result["seed"] for result in results}
    return results + play(folder, "--story", *sorted(further), *sorted(SAVED.glob("*.json")))
