"""The days and stories that have once broken a promise now keep them all."""


def test_no_bug_has_returned(regressions):
    found = [one["story"] for result in regressions for one in result["violations"]]
    assert not found, "\n\n".join(found)
