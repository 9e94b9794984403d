"""Histories of one partition that need no server: generated, recorded or corrupted."""
