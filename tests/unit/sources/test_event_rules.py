"""Redaction, URL templates and size limits apply to every mapped event, and older sites get the older form."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.errors import UsageError
from finality.core.event import Event
from finality.options import RedactOptions, SourceOptions
from finality.sources.event_rules import EventRules, RuleSettings, with_rules
from finality.sources.registry import source_by_name

JOB = "acme/canonical/prod/run/a%2Fb"
LATER = {"series": "nightly", "message": "boom", "url": "https://ci.example/1"}
ENVELOPE = {"specversion": "1.0", "id": "1", "source": "ci", "type": "dev.finality.event.v1"}


def mapped(fields: dict[str, Any], everywhere: RedactOptions | None = None, **own: Any) -> Event:
    settings = RuleSettings(everywhere or RedactOptions(), {"canonical": SourceOptions(**own)})
    source = with_rules(source_by_name("canonical"), settings)
    return source.map(json.dumps({"job": JOB, **fields}).encode(), ()).events[0]


def test_labels_are_dropped_and_masked_by_both_tables() -> None:
    labels = {"user": "a", "user_id": "1", "email": "a@example.com", "team": "data", "trigger": "manual"}
    own = RedactOptions(mask_labels=("email", "user", "tr*"))
    event = mapped({"labels": labels}, RedactOptions(drop_labels=("user*",)), redact=own)
    assert event.labels == {"email": "***", "team": "data", "trigger": "manual"}


def test_the_table_of_one_source_leaves_the_others_alone() -> None:
    settings = RuleSettings(sources={"dbt": SourceOptions(redact=RedactOptions(drop_messages=True))})
    event = Event(job=JOB, message="boom")
    assert [EventRules(name, settings).apply(event).message for name in ("dbt", "slurm")] == ["", "boom"]


@pytest.mark.parametrize(
    ("patterns", "message", "masked"),
    [
        (("password=[^ ]+",), "ü password=a and password=ß!", "ü *** and ***"),
        (("token", r"token \w+"), "token abc ended", "*** ended"),
        (("ab", "bc"), "abcd", "***d"),
        (("x*",), "abc", "abc"),
        (("a",), "a " * 512, "*** " * 256),
    ],
)
def test_parts_of_messages_are_masked(patterns: tuple[str, ...], message: str, masked: str) -> None:
    assert mapped({"message": message}, RedactOptions(mask_messages=patterns)).message == masked


@pytest.mark.parametrize(
    ("fields", "url"),
    [
        ({"series": "a b&c", "labels": {"x": "../?#"}}, "https://ci.example/a%20b%26c/a%2Fb?x=..%2F%3F%23"),
        ({"series": "s", "labels": {"x": "1"}, "url": "http://own.example/1"}, "http://own.example/1"),
        ({"series": "s", "labels": {"x": "1"}, "url": "javascript:alert(1)"}, "https://ci.example/s/a%2Fb?x=1"),
        ({"series": "s"}, ""),
        ({"series": "..", "labels": {"x": "1"}}, ""),
        ({"series": "s", "labels": {"x": "1" * 1_024}}, ""),
    ],
)
def test_the_template_fills_in_a_missing_url(fields: dict[str, Any], url: str) -> None:
    assert mapped(fields, url_template="https://ci.example/{series}/{id}?x={labels.x}").url == url


def test_a_redacted_label_does_not_reach_the_url() -> None:
    for redact in (RedactOptions(mask_labels=("x",)), RedactOptions(drop_labels=("x",))):
        assert mapped({"labels": {"x": "secret"}}, redact, url_template="https://ci.example/{labels.x}").url == ""


@pytest.mark.parametrize("url", ["javascript:alert(1)", "//a.example", "https://", "https://a b", "https://a/\x1b[2J"])
def test_only_http_and_https_urls_are_kept(url: str) -> None:
    assert mapped({"url": url}).url == ""


@pytest.mark.parametrize(
    ("own", "place"),
    [
        ({"url_template": "ftp://a/{id}"}, "url_template is not an http"),
        ({"url_template": "{name}://a"}, "url_template is not an http"),
        ({"url_template": "https://a/{id"}, "url_template is not an http"),
        ({"url_template": "https://a/{run}"}, "'run' is not a known placeholder"),
        ({"redact": RedactOptions(mask_messages=("(",))}, "sources.canonical.redact.mask_messages"),
    ],
)
def test_an_invalid_rule_names_its_setting(own: dict[str, Any], place: str) -> None:
    with pytest.raises(UsageError, match=place):
        mapped({}, **own)


def test_oversized_text_is_truncated_or_dropped_and_event_is_kept() -> None:
    event = mapped({"series": "s" * 300, "message": "m" * 2_000, "url": "https://a/" + "u" * 1_024, "phase": "failed"})
    assert len(event.series) == 256
    assert len(event.message) == 1_024
    assert event.url == ""
    assert event.phase == "FAILED"


def test_cloudevents_carry_the_new_fields() -> None:
    value = json.dumps({**ENVELOPE, "data": {"job": JOB, **LATER}}).encode()
    assert source_by_name("cloudevents").map(value, ()).events == (Event(job=JOB, **LATER),)
