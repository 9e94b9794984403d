"""A modelled cluster for the placement tests and benches."""
