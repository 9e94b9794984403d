"""A fork server that starts commands and services without importing the product again."""
