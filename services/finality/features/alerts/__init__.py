"""Notifies people and programs when jobs miss their contracts, and when they recover.

`rules/` finds the problems, `outbox/` decides who is notified, `receivers/` formats the messages, and
`receiver_delivery.py` delivers them to one receiver or to a team's destination. `slack_threads.py` keeps the threads of
the Slack bot.

Start with `service.py`, which connects these parts and stores their state in the notes.
"""
