"""Two sites on the rented servers, through renewals of their tokens, an outage, a failover and a failback."""

import time
from contextlib import closing

import pytest

from serve.served import request
from serve.test_serve_two_sites import ACTIVE, STANDBY
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer
from systems.managed.test_managed_servers import refused_settings
from systems.managed.token_provider import OUTAGE

RENEWALS = 3
_EVERY_S = 0.5


class Jobs:
    """Sends jobs to a site's API, and knows the outcome of each one that was accepted."""

    def __init__(self, site, receiver):
        self.site = site
        self.outcomes = {}
        self._receiver = receiver
        self._sent_at = 0.0

    def step(self):
        if time.monotonic() - self._sent_at > _EVERY_S:
            self._sent_at = time.monotonic()
            self._send(f"load/canonical/prod/nightly/{len(self.outcomes)}", "SUCCEEDED", "SATISFIED")

    def failure_is_notified(self, tenant):
        """Each failure has a tenant of its own, so that it opens an alert."""
        job = f"{tenant}/canonical/prod/nightly/1"
        self._send(job, "FAILED", "VIOLATED")
        until(lambda: job in str(self._receiver.bodies), lambda: f"the alert of {job}: {self.site.process}", self.step)

    def are_listed_at(self, site):
        def listed():
            return {row["key"]: row["outcome"] for row in (site.get("jobs?limit=1000") or {"jobs": ()})["jobs"]}

        until(lambda: listed() == self.outcomes, lambda: f"all jobs: {self.outcomes.items() ^ listed().items()}")

    def _send(self, job, phase, outcome):
        """Like any careful sender, this repeats an event that gets 503."""

        def is_accepted():
            status, text = request(f"{self.site.url}/api/v1/events/canonical", {"job": job, "phase": phase})
            assert status in (202, 503), text
            return status == 202

        until(is_accepted, lambda: f"{self.site.process} to accept {job}")
        self.outcomes[job] = outcome


@pytest.fixture
def receiver():
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as server:
        yield server


def succeeds(done):
    assert done.code == 0, done
    return done


def go_through_renewals(servers, jobs):
    """A broker closes each connection at the first login with a new principal, and the service logs that."""
    for number in range(RENEWALS):
        tokens = len(servers.tokens.sessions)
        until(lambda tokens=tokens: len(servers.tokens.sessions) > tokens, "a new token", jobs.step)
        logins = len(jobs.site.events("logged_in_again"))
        until(lambda logins=logins: len(jobs.site.events("logged_in_again")) > logins, "a new login", jobs.step)
        jobs.failure_is_notified(f"renewal{number}")


def go_through_an_outage_of_tokens(servers, primary, dr):
    def reports(site, cluster):
        return any(cluster in line["message"] and OUTAGE in line["message"] for line in site.events("login_failed"))

    def open_alerts(site):
        return sum(value for labels, value in site.metric("finality_failed_parts") if "LOGIN_FAILED" in labels.values())

    servers.tokens.outage.touch()
    until(lambda: reports(primary, "sites.primary.kafka") and reports(dr, "sites.dr.kafka"), "both system alerts")
    assert all(map(open_alerts, (primary, dr)))
    servers.tokens.outage.unlink()
    until(lambda: not open_alerts(primary) and not open_alerts(dr), "the end of the system alerts")


def test_no_event_is_lost_and_no_service_exits(servers, command, serve, receiver):
    hook = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{receiver.url}/hook"\nkey = "{SECRET}"\n'
    config = servers.write_config("rented", hook)
    applied = succeeds(command(config, "setup", "apply", "--partitions", "2"))
    assert refused_settings(applied) == {
        "message.timestamp.before.max.ms",
        "min.compaction.lag.ms",
        "min.insync.replicas",
        "segment.ms",
        "unclean.leader.election.enable",
    }
    succeeds(command(config, "setup", "check"))
    primary = serve(config, "primary")
    dr = serve(config, "dr")
    primary.runs(*ACTIVE, "indexer")
    dr.runs(*STANDBY, "ingest from primary", "indexer")
    primary.logs("alerts_begin")
    jobs = Jobs(primary, receiver)

    go_through_renewals(servers, jobs)
    go_through_an_outage_of_tokens(servers, primary, dr)
    jobs.failure_is_notified("outage")
    jobs.are_listed_at(primary)

    jobs.step()
    assert primary.process.code is None
    primary.process.kill()
    succeeds(command(config, "site", "takeover", "--forced", "--accept-fork", "--wait", "120"))
    dr.runs(*ACTIVE, "indexer", "ingest from primary")
    jobs.site = dr
    jobs.failure_is_notified("failover")

    primary = serve(config, "primary")
    succeeds(command(config, "site", "failback", "--wait", "180"))
    primary.runs(*ACTIVE, "indexer", "ingest from dr")
    dr.runs(*STANDBY, "ingest from primary", "indexer")
    jobs.site = primary
    jobs.failure_is_notified("failback")
    for site in (primary, dr):
        jobs.are_listed_at(site)
    succeeds(command(config, "setup", "check"))
    assert primary.process.code is None
    assert dr.process.code is None
