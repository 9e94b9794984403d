"""Changes to a running installation: adding, rebuilding and removing sites, and accepting lost input."""
