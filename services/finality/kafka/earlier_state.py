"""Loads the verifier only when a state is restored, so that commands such as a failover start without it."""

from __future__ import annotations

from finality.core.quorum.earlier_fold import EarlierState


def earlier_state() -> type[EarlierState]:
    """Return the class that folds a site's input until its switch to fold version 7."""
    from finality.verify.refolded_state import RefoldedState

    return RefoldedState
