"""Internal. Contract rollouts in the state machine; see docs/FOLD-ROLLOUTS.md."""
