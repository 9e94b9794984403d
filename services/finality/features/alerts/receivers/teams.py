"""Internal. Microsoft Teams, through the webhook of a workflow that posts an Adaptive Card.

Users' text is sent as `TextRun` elements, which Teams does not read as Markdown. Like Slack, Teams has no key for
duplicates, so a message whose response was lost arrives twice.

Source: Microsoft's documents "Create Incoming Webhooks" (the envelope, 28 KB, four requests per second), and the
Adaptive Cards schema (`RichTextBlock`, `Action.OpenUrl`).
"""

from __future__ import annotations

from typing import Any

from finality.core.hashing import encode
from finality.features.alerts.http_post import Answer, Post
from finality.features.alerts.news import News, brief_of
from finality.features.alerts.receivers.kind import Rhythm, Verdict, verdict_of

__all__ = ["Teams"]

_LARGEST = 20_000  # Teams adds markup of its own, which counts towards its limit.


class Teams:
    """url: of the webhook. Whoever knows it can post there."""

    rhythm = Rhythm(gap=500, is_human=True, shows_repeats=True)

    def __init__(self, url: str) -> None:
        self.url = url

    def post(self, news: News, now: int) -> Post:
        """See `Kind`."""
        title = _text(news.title, weight="Bolder", color="Attention" if news.is_open else "Good")
        jobs = list(map(_text, news.details if news.change else map(": ".join, brief_of(news))))
        while True:
            card = {
                "type": "AdaptiveCard",
                "version": "1.4",
                "body": [title, *jobs],
                "actions": _links(
                    ("Open in Finality" if news.link else "Open the run", news.only_link), ("Runbook", news.runbook)
                ),
            }
            attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
            body = encode({"type": "message", "attachments": [attachment]})
            if len(body) < _LARGEST or not jobs:
                return Post(self.url, body, secret=self.url)
            jobs.pop()

    def verdict(self, answer: Answer) -> Verdict:
        """See `Kind`."""
        return verdict_of(answer)


def _text(text: str, **style: str) -> dict[str, Any]:
    return {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text, **style}]}


def _links(*links: tuple[str, str]) -> list[dict[str, str]]:
    return [{"type": "Action.OpenUrl", "title": title, "url": url} for title, url in links if url]
