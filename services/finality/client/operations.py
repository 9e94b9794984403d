"""The client's methods for the operations of the command line. Most results are dictionaries."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, TypeVar
from urllib.parse import quote, urlencode

from finality.api.documents.settings import CreatedToken, ReceiverList, ReceiverTestResult, TokenList, TokenRequest
from finality.core.errors import UsageError
from finality.formats.document_files import folder_files, read_files

_T = TypeVar("_T")
Document = dict[str, Any]
_TEST_S = 60.0


class Operations(ABC):
    """The base class of `Finality`, with one method for each operation of the command line.

    An empty `tenant` means the token's only tenant, or all of them in a listing. `wait` is how many seconds the API
    waits for the partitions to process a change.
    """

    @abstractmethod
    def call(self, path: str, fields: Mapping[str, Any], kind: type[_T], *, read_only: bool = False) -> _T:
        """Run the API operation at `path`, and decode its result as `kind`."""

    @abstractmethod
    def request(self, method: str, path: str, kind: type[_T], body: object = None, timeout: float = 0.0) -> _T:
        """Send an HTTP request to a route that is not an operation, and decode the response as `kind`."""

    def diff(self, path: Path | str, *, prune: bool = False) -> Document:
        """Return what `apply` would change for the documents in a folder or file."""
        fields = {"files": folder_files([Path(path)]), "prune": prune}
        return self.call("/operations/folders/diff", fields, Document, read_only=True)

    def apply(self, path: Path | str, *, prune: bool = False, wait: float = 30) -> Document:
        """Apply the contracts, Sources and policies of a folder or file.

        `prune` removes their tenants' other documents.
        """
        fields = {"files": folder_files([Path(path)]), "prune": prune, "wait": wait}
        return self.call("/operations/folders/apply", fields, Document)

    def contracts(self) -> list[Document]:
        """The applied contracts."""
        return self.call("/operations/contracts/list", {}, list[Document], read_only=True)

    def contract(self, name: str, *, tenant: str = "") -> Document:
        """A contract with its document."""
        return self.call("/operations/contracts/show", {"name": name, "tenant": tenant}, Document, read_only=True)

    def expected_runs(self) -> list[Document]:
        """The upcoming and missed runs of each schedule."""
        return self.call("/operations/contracts/expected", {}, list[Document], read_only=True)

    def remove_contract(self, name: str, *, tenant: str = "", wait: float = 30) -> Document:
        """Remove a contract."""
        return self.call("/operations/contracts/remove", {"name": name, "tenant": tenant, "wait": wait}, Document)

    def sources(self, name: str = "", *, tenant: str = "") -> list[Document]:
        """The current Sources, or all versions of one."""
        return self.call("/operations/sources/show", {"name": name, "tenant": tenant}, list[Document], read_only=True)

    def remove_source(self, name: str, *, tenant: str = "") -> list[Document]:
        """Stop reading a Source."""
        return self.call("/operations/sources/remove", {"name": name, "tenant": tenant}, list[Document])

    def suggest_source(self, topic: str, *, tenant: str = "", cluster: str = "", registry: str = "") -> Document:
        """Return a suggested Source under the key `document`, derived from the newest records of a topic."""
        fields = {"topic": topic, "tenant": tenant, "cluster": cluster, "registry": registry}
        return self.call("/operations/sources/suggest", fields, Document, read_only=True)

    def close_gap(self, source: str, partition: int) -> Document:
        """Accept that retention deleted records before ingest read them."""
        return self.call("/operations/sources/close-gap", {"source": source, "partition": partition}, Document)

    def start_rollout(self, path: Path | str, **options: Any) -> Document:
        """Start a rollout without a backtest. The options are `steps`, `step_runs`, `step_time` and `tolerance`."""
        fields = {"file": read_files([Path(path)])[0], "options": options}
        return self.call("/operations/rollouts/start", fields, Document)

    def rollouts(self, *, tenant: str = "") -> Document:
        """The running and the latest rollouts."""
        return self.call("/operations/rollouts/status", {"tenant": tenant}, Document, read_only=True)

    def promote_rollout(self, name: str, *, tenant: str = "", full: bool = False) -> Document:
        """Advance a rollout to its next step, or with `full` apply the new version at once."""
        return self.call("/operations/rollouts/promote", {"name": name, "tenant": tenant, "full": full}, Document)

    def abort_rollout(self, name: str, *, tenant: str = "", reason: str = "") -> Document:
        """End a rollout, and keep the stable version."""
        return self.call("/operations/rollouts/abort", {"name": name, "tenant": tenant, "reason": reason}, Document)

    def rerun(self, key: str, action: str = "") -> None:
        """Rerun a finished job, by default with the tenant's only action."""
        self.call("/operations/jobs/rerun", {"key": key, "action": action}, object)

    def quarantine(self, key: str, *, wait: float = 30) -> Document:
        """Keep an open job from getting an outcome."""
        return self.call("/operations/jobs/quarantine", {"key": key, "wait": wait}, Document)

    def release(self, key: str, *, wait: float = 30) -> Document:
        """Release a job from quarantine."""
        return self.call("/operations/jobs/release", {"key": key, "wait": wait}, Document)

    def close_jobs(self, key: str = "", *, older_than: str = "", tenant: str = "", dry_run: bool = False) -> Document:
        """Close one open job, or all that have had no event for a duration such as 7d."""
        fields = {"key": key, "older_than": older_than, "tenant": tenant, "dry_run": dry_run}
        return self.call("/operations/jobs/close", fields, Document)

    def job_limits(self) -> list[Document]:
        """The tenants' limits on open jobs."""
        return self.call("/operations/jobs/limits", {}, list[Document], read_only=True)

    def set_job_limit(self, tenant: str, open_jobs: int) -> None:
        """Set a tenant's limit on open jobs, or remove it with 0."""
        self.call("/operations/jobs/limit", {"tenant": tenant, "open_jobs": open_jobs}, object)

    def logs(self, key: str, *, attempt: int = 0) -> Document:
        """The output of a run's attempt, by default of the latest unsuccessful one."""
        return self.call("/operations/jobs/logs", {"key": key, "attempt": attempt}, Document, read_only=True)

    def redact(self, key: str, reason: str = "") -> None:
        """Hide a job's free text from the API, pages, exports and later notifications."""
        self.call("/operations/jobs/redact", {"key": key, "reason": reason}, object)

    def undo_redaction(self, key: str) -> None:
        """Show the text of a redacted job again. This needs the admin role."""
        self.call("/operations/jobs/unredact", {"key": key}, object)

    def excuse(self, key: str, reason: str) -> Document:
        """Excuse a run that missed its contract."""
        return self.call("/excuses", {"job": key, "reason": reason}, Document)

    def withdraw_excuse(self, key: str, reason: str = "") -> Document:
        """Remove the excuse of a run."""
        return self.call("/excuses/withdraw", {"job": key, "reason": reason}, Document)

    def series_settings(self, name: str, *, tenant: str = "") -> Document:
        """The owner and the other settings of a series, and whether it is paused, retired or shared."""
        return self.call("/series/show", {"name": name, "tenant": tenant}, Document, read_only=True)

    def set_series(self, name: str, *, tenant: str = "", **fields: Any) -> Document:
        """Set a series' `owner`, `description`, `runbook`, `severity`, `labels` or `notify`, with an optional
        `reason`.
        """
        return self.call("/series/settings", {"name": name, "tenant": tenant, **fields}, Document)

    def destinations(self, *, series: str = "", contract: str = "", tenant: str = "") -> Document:
        """The destinations of a series or of a contract, and those that its tenant may use."""
        fields = {"series": series, "contract": contract, "tenant": tenant}
        return self.call("/destinations/show", fields, Document, read_only=True)

    def set_destinations(
        self, notify: Sequence[str], *, series: str = "", contract: str = "", tenant: str = "", reason: str = ""
    ) -> Document:
        """Replace the Slack channels and mail addresses that get the alerts of a series or of a contract."""
        fields = {"notify": list(notify), "series": series, "contract": contract, "tenant": tenant, "reason": reason}
        return self.call("/destinations/set", fields, Document)

    def summaries(self) -> list[Document]:
        """The receivers and the destinations that get a daily or weekly summary."""
        return self.call("/summaries/list", {}, list[Document], read_only=True)

    def set_summary(
        self, destination: str, every: str, *, zone: str = "UTC", tenant: str = "", all_jobs: bool = False
    ) -> Document:
        """Send a Slack channel or a mail address a summary at a time such as `Mon 08:00`.

        It covers the jobs that send their alerts there, or with `all_jobs` the whole tenant.
        """
        fields = {"destination": destination, "every": every, "zone": zone, "tenant": tenant}
        return self.call("/summaries/set", fields | ({"all_jobs": True} if all_jobs else {}), Document)

    def remove_summary(self, destination: str, *, tenant: str = "") -> None:
        """End the summaries of a Slack channel or a mail address."""
        self.call("/summaries/remove", {"destination": destination, "tenant": tenant}, object)

    def preview_summary(self, recipient: str, *, tenant: str = "") -> Document:
        """The summary that a receiver or a destination would get now."""
        return self.call("/summaries/preview", {"recipient": recipient, "tenant": tenant}, Document, read_only=True)

    def test_destination(self, destination: str, *, tenant: str = "") -> Document:
        """Send a test message to a Slack channel or a mail address."""
        return self.call("/destinations/test", {"destination": destination, "tenant": tenant}, Document)

    def propose_monitor(self, name: str, *, tenant: str = "", **values: Any) -> Document:
        """Return a proposed contract and alert destinations for a series.

        `values` are `cron`, `every`, `zone`, `grace`, `deadline`, `run_time`, `metrics`, `split_by`, `after`,
        `after_within`, `notify` and `update`.
        """
        return self.call("/monitors/propose", {"name": name, "tenant": tenant, **values}, Document, read_only=True)

    def apply_monitor(self, name: str, *, tenant: str = "", **values: Any) -> Document:
        """Apply what `propose_monitor` returns for the same values. It also takes that proposal's `version`."""
        return self.call("/monitors/apply", {"name": name, "tenant": tenant, **values}, Document)

    def contract_terms(self, contract: str, *, tenant: str = "", series: str = "") -> Document:
        """Return a sentence for each term of an applied contract."""
        fields = {"contract": contract, "tenant": tenant, "series": series}
        return self.call("/monitors/terms", fields, Document, read_only=True)

    def check_audience(self, *, series: str = "", contract: str = "", tenant: str = "", **values: Any) -> Document:
        """Return a warning if a series would notify no one. `values` are a new `owner`, `labels` and `notify`."""
        fields = {"series": series, "contract": contract, "tenant": tenant, **values}
        return self.call("/series/audience", fields, Document, read_only=True)

    def pause_series(
        self, name: str, duration: str, *, tenant: str = "", reason: str = "", every: str = "", zone: str = ""
    ) -> Document:
        """Expect no runs of a series for a duration such as 3d. With `every`, such as `Sat 22:00`, it repeats."""
        fields = {"name": name, "duration": duration, "tenant": tenant, "reason": reason}
        return self.call("/series/pause", fields | {"every": every, "zone": zone}, Document)

    def resume_series(self, name: str, *, tenant: str = "", reason: str = "", repeating: bool = False) -> Document:
        """Resume a paused or retired series, or with `repeating` remove its repeating pause."""
        fields = {"name": name, "tenant": tenant, "reason": reason}
        return self.call("/series/resume", fields | {"repeating": repeating}, Document)

    def retire_series(
        self, name: str, reason: str, *, tenant: str = "", labels: Mapping[str, str] | None = None
    ) -> Document:
        """Close the alerts of a series, or of its member with these labels, and hide it until it runs again."""
        fields = {"name": name, "reason": reason, "tenant": tenant}
        return self.call("/series/retire", fields | {"labels": dict(labels or {})}, Document)

    def rename_series(
        self, name: str, new_name: str, *, tenant: str = "", reason: str = "", dry_run: bool = False, undo: bool = False
    ) -> Document:
        """Give a series a new name, and keep the old one as an alias. `undo` reverts that rename."""
        fields = {"name": name, "new_name": new_name, "tenant": tenant, "reason": reason, "dry_run": dry_run}
        return self.call("/series/rename", fields | ({"undo": True} if undo else {}), Document)

    def delete_series(
        self, name: str, *, tenant: str = "", reason: str = "", dry_run: bool = False, undo: bool = False
    ) -> Document:
        """Remove a series' own contract and settings, and hide it until it runs again. `undo` restores them."""
        fields = {"name": name, "tenant": tenant, "reason": reason, "dry_run": dry_run}
        return self.call("/series/delete", fields | ({"undo": True} if undo else {}), Document)

    def share_series(self, name: str, tenants: Sequence[str], *, tenant: str = "", reason: str = "") -> Document:
        """Let other tenants see the status of a series and depend on it with `after` in their contracts."""
        fields = {"name": name, "tenants": tenants, "tenant": tenant, "reason": reason}
        return self.call("/series/share", fields, Document)

    def unshare_series(self, name: str, tenants: Sequence[str], *, tenant: str = "", reason: str = "") -> Document:
        """Stop sharing a series with these tenants."""
        fields = {"name": name, "tenants": tenants, "tenant": tenant, "reason": reason}
        return self.call("/series/unshare", fields, Document)

    def shared_series(self) -> list[Document]:
        """The series that other tenants share with the token's tenants."""
        return self.request("GET", "/series/shared", list[Document])

    def alerts(self) -> list[Document]:
        """The open job alerts."""
        return self.call("/operations/alerts/list", {}, list[Document], read_only=True)

    def notifications(self, key: str) -> Document:
        """Who was notified of a job, or why not."""
        return self.call("/operations/alerts/why", {"key": key}, Document, read_only=True)

    def close_alert(self, alert: str, comment: str = "") -> None:
        """End a job alert although its jobs have not recovered."""
        self.call("/operations/alerts/close", {"alert": alert, "comment": comment}, object)

    def acknowledge(self, alert: str, comment: str = "") -> Document:
        """Record that the caller is handling a job alert, which stops its reminders."""
        path = f"/job-alerts/{quote(alert, safe='')}/acknowledgement"
        return self.request("PUT", path, Document, {"comment": comment})

    def silence(
        self,
        reason: str,
        minutes: int,
        *,
        tenant: str = "",
        contract: str = "",
        series: str = "",
        alert: str = "",
        series_owner: str = "",
        labels: Mapping[str, str] | None = None,
    ) -> str:
        """Silence the alerts that match all given filters, and return the silence's ID."""
        given = {"tenant": tenant, "contract": contract, "series": series, "alert": alert, "series_owner": series_owner}
        filters = {name: value for name, value in {**given, "labels": dict(labels or {})}.items() if value}
        if not filters:
            raise UsageError("specify what to silence; contract='*' silences every job alert")
        now = time.time_ns() // 10**6
        silence = {"tenant": "*", "contract": "*", "owner": "", "begins": now, "ends": now + minutes * 60_000}
        fields = {"silence": {**silence, **filters, "reason": reason}}
        return str(self.call("/operations/alerts/silence", fields, Document)["id"])

    def silences(self) -> dict[str, Document]:
        """The current and future silences by ID."""
        return self.call("/operations/alerts/silences", {}, dict[str, Document], read_only=True)

    def unsilence(self, silence: str) -> None:
        """End a silence now."""
        self.call("/operations/alerts/unsilence", {"silence": silence}, object)

    def action_requests(self, *, job: str = "", waiting: bool = False, limit: int = 50) -> Document:
        """The newest action requests, and the pause of all actions if there is one."""
        fields = {"job": job, "waiting": waiting, "limit": limit}
        return self.call("/operations/actions/list", fields, Document, read_only=True)

    def decide(self, request: str, *, approve: bool, comment: str = "") -> Document:
        """Approve or reject an action request."""
        fields = {"request": request, "approve": approve, "comment": comment}
        return self.call("/operations/actions/decide", fields, Document)

    def pause_actions(self, reason: str) -> None:
        """Pause the actions of all tenants."""
        self.call("/operations/actions/pause", {"reason": reason}, object)

    def resume_actions(self) -> bool:
        """Resume all actions, and return whether they were paused."""
        return self.call("/operations/actions/resume", {}, bool)

    def dead_letters(self, *, code: str = "", topic: str = "", limit: int = 50) -> Document:
        """Return the matching dead letters, up to `limit`, and their total number."""
        fields = {"code": code, "topic": topic, "limit": limit}
        return self.call("/operations/dead-letters/list", fields, Document, read_only=True)

    def dead_letter(self, place: str) -> Document:
        """The dead letter at a position such as 0:17."""
        return self.call("/operations/dead-letters/show", {"place": place}, Document, read_only=True)

    def replay_dead_letters(self, *places: str, **fields: Any) -> list[Document]:
        """Replay the records of dead letters. `fields` are `code`, `topic`, `every`, `to`, `source` and `again`."""
        return self.call("/operations/dead-letters/replay", {"places": places, **fields}, list[Document])

    def audit(self, **fields: Any) -> Document:
        """The audit trail, newest first. The filters are `kind`, `name`, `tenant`, `by`, `since` and `limit`."""
        return self.call("/operations/audit", fields, Document, read_only=True)

    def site_status(self, name: str = "") -> list[Document]:
        """The status of one site or of all."""
        return self.call("/operations/site/status", {"name": name}, list[Document], read_only=True)

    def tokens(self) -> TokenList:
        """The tokens that the caller manages."""
        return self.request("GET", "/tokens", TokenList)

    def create_token(
        self, name: str, role: Literal["reader", "operator", "admin", "producer"], tenants: list[str], expires: str = ""
    ) -> CreatedToken:
        """Create a token. Its text is returned only once. `expires` is a duration such as 90d."""
        return self.request("POST", "/tokens", CreatedToken, TokenRequest(name, role, tenants, expires))

    def revoke_token(self, name: str) -> None:
        """Revoke the token with this name or ID."""
        self.request("DELETE", f"/tokens?{urlencode({'name': name}, errors='replace')}", object)

    def receivers(self) -> ReceiverList:
        """The receivers to which the token's tenants can route alerts."""
        return self.request("GET", "/receivers", ReceiverList)

    def test_receiver(self, name: str) -> ReceiverTestResult:
        """Send a test alert to a receiver, and resolve it."""
        return self.request("POST", "/receivers/test", ReceiverTestResult, {"receiver": name}, _TEST_S)
