"""Histories of one partition without any server: drawn, recorded, or spoiled."""
