"""The source adapter for GitHub Actions, checks, deployments and commit statuses."""
