"""Defines, validates and compiles contracts, and evaluates a job's evidence against them."""
