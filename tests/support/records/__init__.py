"""Records of sources, and what must come of them."""
