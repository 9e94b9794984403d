"""Builds the API's authenticator (`Gate`) from the site's notes topic and the configured OpenID Connect issuer."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from finality.api.access.auth_required_marker import is_locked
from finality.api.access.authenticator import Gate
from finality.api.access.token_refresher import TokenRefresher, repeat
from finality.clock import SystemClock
from finality.core.errors import DependencyError, UsageError
from finality.core.names import Names
from finality.core.notes import Followed
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import FollowedNotes, NotesAbsent, read_notes
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context

_STEP_S = 0.4
_RENEW_S = 1.0
_ASK_S = 5.0
_QUIET_PERIOD_S = 60.0


def access_of(context: Context, site: str, *, is_local: bool = False, notes: Followed | None = None) -> Gate:
    """Return the authenticator of a site's API, which refreshes its tokens in the background until it is closed.

    For `is_local`, see `Gate`. The gate closes `notes`, and starts its own consumer if none is given. Raises
    `UsageError` if the notes topic is missing, and `DependencyError` if Kafka is unreachable.
    """
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    context.site(site)
    keeper = TokenRefresher(notes or FollowedNotes(clusters, Names.of(context.namespace), site), SystemClock())
    keeper.ends_with(repeat(keeper.step, _STEP_S, "notes"))
    if not context.api.oidc.issuer:
        if is_local and len(clusters) > 1:
            keeper.unread_sites = frozenset(clusters) - {site}
            ask = partial(_ask_other_sites, keeper, clusters, Names.of(context.namespace))
            ask()
            keeper.ends_with(repeat(ask, _ASK_S, "other sites"))
        return Gate(keeper, None, SystemClock(), is_local)
    from finality.api.access.oidc_token_validator import Issuer  # The JWT library is needed only here.

    issuer = Issuer(context.api.oidc)

    def renew() -> None:
        issuer.renew()
        if issuer.trouble:
            SERVICE_LOG.begins("issuer_away", issuer.trouble, quiet_period_s=_QUIET_PERIOD_S)

    renew()
    keeper.ends_with(repeat(renew, _RENEW_S, "issuer"))
    return Gate(keeper, issuer, SystemClock(), is_local)


def _ask_other_sites(keeper: TokenRefresher, clusters: Mapping[str, KafkaSettings], names: Names) -> None:
    """Check once whether another site has tokens, and require authentication if so.

    This site may have been unreachable when the first token was created.
    """
    for site in sorted(keeper.unread_sites):
        if keeper.is_locked:
            return
        try:
            if is_locked(read_notes({site: clusters[site]}, names)[0]):
                keeper.require_authentication()
        except NotesAbsent:
            pass  # A site that is not set up holds no tokens.
        except DependencyError, UsageError:
            continue
        keeper.unread_sites -= {site}
