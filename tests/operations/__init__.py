"""Tests of the operations on the virtual site, through the dashboard's routes and through the command line."""
