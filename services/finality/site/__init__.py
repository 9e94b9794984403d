"""Queries and operations on a site. Nothing here prints, so that both the command line and the API can use it."""
