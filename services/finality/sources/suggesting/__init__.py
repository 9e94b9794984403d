"""Infers a Source document from sample records, for `finality sources suggest`."""
