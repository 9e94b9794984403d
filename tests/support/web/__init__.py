"""HTTP servers for tests, and the browser."""
