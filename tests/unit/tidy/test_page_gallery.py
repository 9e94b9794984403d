"""The gallery has every kind of message, and the manual's examples come from it."""

from manual.gallery.page import KINDS, PAGE
from manual.pages import fenced


def test_the_gallery_has_each_kind_for_slack_and_for_email():
    titles = [block.partition("\n")[0] for block in fenced(PAGE, "text")]
    for pattern, slack, subject in zip(KINDS.values(), titles[::2], titles[1::2], strict=True):
        assert pattern.match(slack)
        assert pattern.match(subject.removeprefix("Subject: [Finality] "))


def test_the_three_examples_of_the_manual_are_in_the_gallery():
    examples = fenced("monitor/MESSAGES.md", "text")
    assert len(examples) == 3
    assert set(examples) <= set(fenced(PAGE, "text"))
