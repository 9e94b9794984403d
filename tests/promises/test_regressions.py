"""The days and stories that have once broken a promise now keep them all."""


def test_regression_cases_have_no_violations(regressions):
    found = [one["story"] for result in regressions for one in result["violations"]]
    assert not found, "\n\n".join(found)
