"""Messages that were waiting while the clock was ahead leave as soon as usual after it is corrected."""

from contextlib import closing

import pytest

from support.api.alert_case import HOUR, MINUTE, AlertCase, problem


class SkewedCase(AlertCase):
    skew = 0

    def wall_ns(self):
        return (self.now + self.skew) * 10**6

    def fail(self, number, cause="VIOLATED"):
        self.alerting.broken(problem(number, self.now, cause, series="training", by_series=True))

    def correct_clock(self, is_restarted):
        self.skew = 0
        if is_restarted:
            self.restart()

    @property
    def bodies(self):
        return self.servers["webhook"].bodies


@pytest.fixture
def case():
    with closing(SkewedCase("webhook")) as made:
        yield made


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("cause", ["VIOLATED", "DRIFT"])
def test_a_pending_opening_is_sent_after_the_clock_is_corrected(case, cause, is_restarted):
    case.skew = HOUR
    case.fail(1, cause)
    case.run(1_000)
    assert not case.bodies
    case.correct_clock(is_restarted)
    case.run(10_000)
    assert [body["type"] for body in case.bodies] == ["finality.alert.opened"]


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_pending_update_is_sent_after_the_clock_is_corrected(case, is_restarted):
    case.alerting.broken(problem(1, case.now, series="training"))
    case.run(10_000)
    case.skew = HOUR
    case.alerting.broken(problem(2, case.now, series="ranking"))
    case.run(1_000)
    case.correct_clock(is_restarted)
    case.run(MINUTE)
    assert ["model-2" in str(body) for body in case.bodies] == [False, True]
