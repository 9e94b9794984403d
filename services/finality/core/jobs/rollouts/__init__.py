"""Implements gradual rollouts of new contract versions in the fold; see docs/internals/FOLD-ROLLOUTS.md."""
