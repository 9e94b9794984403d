"""Entries keep a limited number of labels, which may not include those of `splitBy`."""

import pytest


@pytest.mark.parametrize(("prefix", "wanted"), [("a", []), ("z", ["recovered"])])
def test_a_run_whose_label_was_lost_is_recovered_by_no_other(watched, prefix, wanted):
    site = watched(db={"splitBy": ["region"], "alerts": {"groupBy": "series"}})
    many = {f"{prefix}{number}": "x" for number in range(32)}
    site.run("db", "FAILED", labels=many | {"region": "eu"})
    assert site.sent() == ["VIOLATED"]
    site.run("db", labels=many | {"region": "us"})
    assert (site.sent(), site.series("db").status) == ([], "failing")
    site.run("db", labels=many | {"region": "eu"})
    assert site.sent() == wanted


def test_each_failure_with_a_lost_label_is_notified(watched):
    site = watched(db={"splitBy": ["region"], "alerts": {"groupBy": "series", "failureThreshold": 2}})
    for region in ("eu", "us"):
        run = site.run("db", "FAILED", labels={f"a{number}": "x" for number in range(32)} | {"region": region})
        site.wait(120 * 10**9)
        assert site.sent() == ["VIOLATED"]
        assert run.job in [job["job"] for job in site.bodies[0]["data"]["jobs"]]
