"""The API's documents about Finality's own state: sites, partitions, failovers and drills."""

from __future__ import annotations

import msgspec

from finality.api.documents.jobs import Job


class Partition(msgspec.Struct, kw_only=True):
    """The progress of a partition.

    `input` counts its input records, and `published` its certified entries. `behind` counts the entries that a replica
    has computed but that are not published yet. `leader` is "" if the partition has none.
    """

    partition: int
    leader: str
    input: int
    published: int
    behind: int | None


class Voter(msgspec.Struct, kw_only=True):
    """The status of a voter.

    `lives` shows whether the voter is alive, and is null if Redis could not report that. `leads` lists the partitions
    of which it is the leader. `catching_up` is true if it is running, but has not reached the end of the log.
    """

    name: str
    lives: bool | None
    leads: list[int]
    behind: int | None
    catching_up: bool | None = None


class SiteRow(msgspec.Struct, kw_only=True):
    """The status of a site.

    `role` is active, standby, archive or unknown. `copy_behind` is a standby's replication lag in records. `here` is
    true if the responding API reads this site's log. `summary` is one sentence about all sites, and is the same in
    every row. `problems` lists what is wrong at this site, besides its system alerts.
    """

    name: str
    role: str
    epoch: int | None
    voters: list[Voter]
    partitions: list[Partition]
    copy_behind: int | None
    debts: list[str]
    unreachable: list[str]
    here: bool = False
    summary: str = ""
    problems: list[str] = []


class Alert(msgspec.Struct, kw_only=True):
    """An open system alert."""

    name: str
    site: str
    partition: int
    replica: str
    text: str
    since: str


class Summary(msgspec.Struct, kw_only=True):
    """The data of the dashboard's overview.

    - `outcomes`: the number of jobs that ended in the last 24 hours, by outcome.
    - `broken`: by contract, the jobs whose latest state is a miss. Each contract lists at most five, newest first by
      event time, and its `more` is the total.
    - `owing`: the newest 20 open jobs with overdue requirements. `all_owing` is the total.
    - `unproven`: the number of jobs with that outcome, of any day.
    - `sites`: empty while their status is unavailable. `alerts` is then unknown too.
    - `behind`: the age in seconds of the newest certified entry in this response, or null if there is none.
    - `has_receivers`: whether a receiver is configured.
    - `not_told`: a warning if a miss or a system alert could reach nobody, or else "".
    - `report_rejected`: when the site last rejected a report because of its credentials, to the minute, or "" if it
      has not done so in the last 24 hours.
    """

    outcomes: dict[str, int]
    open: int
    broken: list[BrokenContract]
    owing: list[Job]
    alerts: list[Alert]
    sites: list[SiteRow]
    behind: int | None
    all_owing: int = 0
    unproven: int = 0
    has_receivers: bool = True
    report_rejected: str = ""
    not_told: str = ""


class BrokenContract(msgspec.Struct, kw_only=True):
    """A contract with the latest jobs that missed it. `more` is the total number of such jobs."""

    contract: str
    tenant: str
    more: int
    jobs: list[Job]


class DrillRow(msgspec.Struct, kw_only=True):
    """A failover drill (docs/recover/DRILLS.md).

    `worse` lists the measurements that got much worse than before. `report` is the URL of its page, or "" if there is
    none or the caller may not see it. `recovery_ms` is the recovery time, and `stranded` the number of records that
    only the old site had. Null means unknown.
    """

    id: str
    began: str
    scenario: str
    verdict: str
    certified_ms: int | None
    missed: int | None
    worse: list[str]
    report: str = ""
    recovery_ms: int | None = None
    stranded: int | None = None


class TakeoverRow(msgspec.Struct, kw_only=True):
    """A switchover or failover from the site `old` to the site `new`.

    - `planned`: true if the old site handed its log over.
    - `not_copied`: the number of source records that only the old site had ingested.
    - `owed`: how many of those records the new site is still missing, plus the records that are unread at the old site.
    - `changed`: the number of jobs whose outcome now differs from their outcome at the old site.

    Null means unknown, and `trouble` gives the reason.
    """

    epoch: int
    at: str
    old: str
    new: str
    planned: bool | None
    not_copied: int | None
    owed: int | None
    changed: int | None
    trouble: str


class DeadLetterRow(msgspec.Struct, kw_only=True):
    """A dead letter, which is a source record that Finality could not use, with its error code.

    `job` is the key that the record names, or "". `needs_repair` is false if a replay would change nothing.
    """

    place: str
    source: str
    code: str
    detail: str
    at: str
    job: str = ""
    needs_repair: bool = True
