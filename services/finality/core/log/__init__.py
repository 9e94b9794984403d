"""Defines the record formats of the input log and the certified log, and the rules for which records readers accept."""
