"""Real servers for tests, fault-injecting proxies for them, and third-party programs that use them."""
