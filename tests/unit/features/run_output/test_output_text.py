"""An output is cut to its beginning and its end, and no cut defeats the masks."""

import re

import pytest

from finality.core.cel import compiled_pattern
from finality.core.scrubber import Scrubber
from finality.features.run_output.masking import pieces_of
from finality.features.run_output.pieces import MAX_BYTES, merged, text_of
from finality.features.scripts.output_capture import Capture, CapturedText

SCRUB = Scrubber(["zzzzzzzzzzzz"], patterns=[compiled_pattern("(?s)OPEN.*?SHUT")])
KEY = "-----BEGIN PRIVATE KEY-----\n" + ("z" * 64 + "\n") * 50 + "-----END PRIVATE KEY-----\n"


def kept(text):
    capture = Capture()
    data = text.encode()
    for start in range(0, len(data), 50_000):
        capture.add(data[start : start + 50_000])
    return text_of(merged(pieces_of([capture.text()], 1, SCRUB)))


def lines(count):
    return "".join(f"row {number:07} é\n" for number in range(count))


def omitted(text):
    (mark,) = re.findall(r"^\[… ([\d,]+) bytes omitted …\]\n", text, re.M)
    return int(mark.replace(",", ""))


def test_an_output_within_the_limit_is_kept_whole():
    assert kept(lines(6_666)) == (lines(6_666), [])


@pytest.mark.parametrize("count", [6_700, 13_107, 13_108, 300_000])
def test_a_longer_one_keeps_its_beginning_and_its_end_around_one_mark(count):
    whole = lines(count)
    text, (cut,) = kept(whole)
    rows = text.splitlines(keepends=True)
    head = "".join(rows[: cut - 1])
    tail = "".join(rows[cut:])
    assert whole.startswith(head)
    assert whole.endswith(tail)
    assert 29_000 < len(head.encode()) <= 30_000
    assert 99_000 < len(text.encode()) <= MAX_BYTES
    assert abs(omitted(text) + len((head + tail).encode()) - len(whole.encode())) <= 4  # A cut can split a character.


def test_one_endless_line_is_cut_too():
    text, cuts = kept("start " + "€" * 400_000 + " end")
    assert text[:6] == "start "
    assert text[-5:] == " end\n"
    assert cuts == [2]
    assert len(text.encode()) <= MAX_BYTES


@pytest.mark.parametrize("secret", [" password=" + "z" * 700 + " ", "z" * 12, KEY, "OPEN\n" + "zzz\n" * 900 + "SHUT"])
@pytest.mark.parametrize("filler", ["." * 49 + "\n", "."])
@pytest.mark.parametrize(
    ("total", "cut"), [(150_000, 30_000), (150_000, 80_000), (400_000, 65_536), (400_000, 400_000 - 131_072)]
)
def test_a_secret_that_straddles_a_cut_leaves_nothing(secret, filler, total, cut):
    plain = filler * (total // len(filler))
    at = cut - len(secret) // 2
    text, _ = kept(plain[:at] + secret + plain[at + len(secret) : -8] + "the end\n")
    assert "z" not in text
    assert text.endswith("the end\n")


@pytest.mark.parametrize("tail", ["zzz\n" * 500 + "SHUT\n", "z" * 11 + "\n"])
def test_the_rest_of_a_secret_at_the_senders_cut_is_dropped_even_if_little_else_remains(tail):
    bar = "\r 50%" * 20_000
    stream = CapturedText(f"start\n{bar}\nOPEN zzz", 10**6, f"{tail}{bar}\nKeyError: 1\n")
    text, _ = text_of(merged(pieces_of([stream], 1, SCRUB)))
    assert "z" not in text
    assert text[:6] == "start\n"
    assert text[-12:] == "KeyError: 1\n"


def test_control_sequences_are_removed_and_cannot_hide_a_secret():
    written = "\x1b]0;title\x07\x1b[2J\x1b[31mred\x1b[0m\r\n1%\r99%\n\tpass\x00word=zz \x9b\x07\x1bc\n"
    assert kept(written)[0] == "red\n99%\n\tpassword=*** c\n"


def test_many_additions_keep_the_first_and_the_last_lines_and_count_the_rest():
    pieces = []
    for number in range(300):
        pieces = merged([*pieces, *pieces_of([CapturedText(f"{number:03}".ljust(999, "."))], number, SCRUB)])
    text, cuts = text_of(pieces)
    assert text[:3] == "000"
    assert text[-1_000:][:3] == "299"
    assert len(cuts) == 1
    assert omitted(text) + sum(len(piece.text) for piece in pieces) == 300_000
