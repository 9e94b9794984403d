"""Maps the statuses of GitHub's runs, jobs, checks, deployments and commit statuses to phases.

`completed` means that the object has finished, and the conclusion gives the outcome. A missing or unknown conclusion
maps to INCONCLUSIVE. Matching ignores case, because GraphQL and some tools use upper case.

Source: GitHub REST API and webhook documentation: workflow runs and jobs, checks, deployments, commit statuses.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from finality.core.errors import Rejected
from finality.sources.reading.payload import clip, text_at

_OPEN = {
    "requested": "PENDING",
    "queued": "PENDING",
    "pending": "PENDING",
    "waiting": "PAUSED",  # for a person or a protection rule
    "in_progress": "RUNNING",
}
_CONCLUSIONS = {
    "success": ("SUCCEEDED", ""),
    "neutral": ("SUCCEEDED", "NEUTRAL"),
    "failure": ("FAILED", "ERROR"),
    "timed_out": ("FAILED", "TIMEOUT"),
    "startup_failure": ("FAILED", "STARTUP_FAILURE"),
    "cancelled": ("CANCELLED", ""),  # by a person, a newer run or `timeout-minutes`
    "skipped": ("SKIPPED", ""),
    "action_required": ("PAUSED", "ACTION_REQUIRED"),
    "stale": ("INCONCLUSIVE", "STALE"),  # GitHub gave up waiting for a result
}
DEPLOYMENT_STATES = {
    "queued": ("PENDING", ""),
    "pending": ("PENDING", ""),
    "waiting": ("PAUSED", ""),
    "in_progress": ("RUNNING", ""),
    "success": ("SUCCEEDED", ""),
    "failure": ("FAILED", "ERROR"),
    "error": ("FAILED", "ERROR"),
    "inactive": ("", ""),  # A newer deployment replaced this one, whose outcome was reported earlier.
}
COMMIT_STATES = {
    "pending": ("PENDING", ""),
    "success": ("SUCCEEDED", ""),
    "failure": ("FAILED", "ERROR"),
    "error": ("FAILED", "ERROR"),
}
NO_STATES = re.compile(  # webhook events that carry no job state
    r"branch_protection_configuration|branch_protection_rule|code_scanning_alert|commit_comment|content_reference"
    r"|create|custom_property|custom_property_values|delete|dependabot_alert|deploy_key|deployment_protection_rule"
    r"|deployment_review|discussion|discussion_comment|fork|github_app_authorization|gollum|installation"
    r"|installation_repositories|installation_target|issue_comment|issue_dependencies|issues|label"
    r"|marketplace_purchase|member|membership|merge_group|meta|milestone|org_block|organization|package|page_build"
    r"|personal_access_token_request|ping|project|project_card|project_column|projects_v2|projects_v2_item"
    r"|projects_v2_status_update|public|pull_request|pull_request_review|pull_request_review_comment"
    r"|pull_request_review_thread|push|registry_package|release|repository|repository_advisory|repository_dispatch"
    r"|repository_import|repository_ruleset|repository_vulnerability_alert|secret_scanning_alert"
    r"|secret_scanning_alert_location|secret_scanning_scan|security_advisory|security_and_analysis|sponsorship|star"
    r"|sub_issues|team|team_add|watch|workflow_dispatch"
)


class State(NamedTuple):
    """The state of a GitHub object. `word` is the source status, which `unknown` lists if it is not recognized."""

    phase: str
    reason: str
    word: str
    unknown: tuple[str, ...] = ()


def by_status(box: dict[str, Any]) -> State:
    """Return the state of an object that has `status` and `conclusion` fields."""
    status = text_at(box, "status").lower()
    conclusion = text_at(box, "conclusion").lower()
    if not status:
        raise Rejected("NO_STATE", "the object has no status")
    word = clip(f"{status}/{conclusion}" if status == "completed" else status, 64)
    if status in _OPEN:
        return State(_OPEN[status], "", word)
    known = _CONCLUSIONS.get(conclusion if status == "completed" else status)
    if known is None:
        return State("INCONCLUSIVE" if status == "completed" else "UNKNOWN", "", word, (f"status:{word}",))
    return State(*known, word)


def by_state(box: dict[str, Any], words: dict[str, tuple[str, str]]) -> State:
    """Return the state of an object that has a single `state` field."""
    word = text_at(box, "state").lower()
    if not word:
        raise Rejected("NO_STATE", "the object has no state")
    known = words.get(word)
    word = clip(word, 64)
    return State("UNKNOWN", "", word, (f"state:{word}",)) if known is None else State(*known, word)
