"""Servers, what stands between them and us, and other programs that use them."""
