"""Real outside systems that tests install and start for themselves."""
