"""Runs dry runs, checks and analyses in worker processes, because a request can make them arbitrarily expensive."""
