"""The routes for contract rollouts, and for bundles in the protocols of Open Policy Agent."""
