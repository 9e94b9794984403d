"""Mutation testing for the stories: plants random bugs in the lines that they execute, and counts those detected.

Start with `__main__.py`.
"""
