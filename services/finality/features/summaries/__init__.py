"""Sends a daily or weekly summary of the series that notify a receiver or a team's destination.

`subscriptions.py` says who gets a summary and when. `content.py` computes one from the job index, and `message.py`
words it. Start with `sender.py`, which connects these parts in the validator.
"""
