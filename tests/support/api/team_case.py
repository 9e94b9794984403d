"""`AlertCase` with a Slack bot, whose tenants choose their own destinations."""

from __future__ import annotations

from finality.features.alerts.outbox.miss_records import MISSES
from finality.features.series.destinations import DESTINATIONS, Choice, Subject
from finality.settings import ReceiverOptions
from support.api.alert_case import AlertCase, problem
from support.web.slack_api import TOKEN, SlackApiServer


class TeamCase(AlertCase):
    """The tenant acme may use #data, #billing and #gone, which does not exist. The tenant beta may use #beta."""

    def __init__(self, *kinds, **options):
        super().__init__(*kinds)
        self.slack = SlackApiServer(lambda: self.now, "#data", "#billing", "#beta", "#all")
        allow = {"acme": ("#billing", "#data", "#gone"), "beta": ("#beta",)}
        self.receivers["bot"] = ReceiverOptions("slack", self.slack.url, TOKEN, allow=allow, **options)
        self.restart()
        self._runs = 0

    def notify(self, name, *destinations, kind="series", tenant="acme"):
        """Store destinations without a check, as a user with direct access to Kafka could."""
        ident = Subject(tenant, kind, name).ident
        DESTINATIONS.put(self.kept.notes, ident, Choice(tenant, destinations), self.wall_ns())

    def fail(self, series, cause="VIOLATED", tenant="acme", **fields):
        """Report a miss, and return the key of its job."""
        self._runs += 1
        job = f"{tenant}/canonical/prod/run/{self._runs}"
        fields = {"message": "OSError: disk full", "what": "failed", "by_series": True, **fields}
        self.alerting.broken(problem(1, self.now, cause, job=job, series=series, **fields)._replace(tenant=tenant))
        return job

    def receipts(self, job):
        (miss,) = [one for one in MISSES.all(self.kept.notes, self.wall_ns()).values() if one.run.job == job]
        return miss.receipts

    def close(self):
        super().close()
        self.slack.close()
