"""Sends requests to one receiver, one at a time, on a dedicated thread so that a slow receiver blocks nothing."""

from __future__ import annotations

from queue import Empty, SimpleQueue
from threading import Thread

from finality.features.alerts.http_post import Answer, Post, http_post
from finality.outbound.proxy_and_tls import Route
from finality.runtime.failed_items import report_item

__all__ = ["SenderThread"]

_TIMEOUT_S = 20.0


class SenderThread:
    """A sender thread. `is_away` means that a request is in flight or its response has not been collected."""

    def __init__(self, name: str, route: Route | None = None) -> None:
        self.is_away = False
        self._name = name
        self._route = route
        self._posts: SimpleQueue[Post | None] = SimpleQueue()
        self._answers: SimpleQueue[Answer] = SimpleQueue()
        Thread(target=self._run, name=f"alerts {name}", daemon=True).start()

    def give(self, post: Post) -> None:
        """Start sending a request. Call this only while `is_away` is false."""
        self.is_away = True
        self._posts.put(post)

    def answer(self, wait_s: float) -> Answer | None:
        """Return the response once, or None if there is none yet. Waits up to `wait_s` if a request is in flight."""
        try:
            answer = self._answers.get(self.is_away and wait_s > 0, wait_s)
        except Empty:
            return None
        self.is_away = False
        return answer

    def close(self) -> None:
        """Stop the thread after any request in flight. Does not block."""
        self._posts.put(None)

    def _run(self) -> None:
        while (post := self._posts.get()) is not None:
            try:
                answer = http_post(post, _TIMEOUT_S, self._route)
            except Exception as error:  # Without an answer, this receiver would never get another notification.
                report_item(f"a notification to {self._name}", error)
                answer = Answer(0, f"the request failed with {type(error).__name__}")
            self._answers.put(answer)
