"""The pytest plugins that select, group and resume tests, and the release check."""
