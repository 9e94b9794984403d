"""Source records and their expected results."""
