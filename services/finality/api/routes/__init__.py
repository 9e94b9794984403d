"""The routes of the HTTP API, with one file for each resource. `http/` has the code that they share."""
