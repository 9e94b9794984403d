"""The days and stories that once exposed a bug have no violations."""


def test_regression_cases_have_no_violations(regressions):
    found = [one["story"] for result in regressions for one in result["violations"]]
    assert not found, "\n\n".join(found)
