"""Contract rollouts in the state machine; see docs/internals/FOLD-ROLLOUTS.md."""
