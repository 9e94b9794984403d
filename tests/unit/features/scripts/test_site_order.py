"""The wrapper and the client prefer the active site, and a silent one delays no call."""

import json
import time

from finality.features.scripts.site_order import SiteOrder
from support.waiting import until


def answering(active, epoch):
    return lambda timeout_s: json.dumps({"accepting": True, "active": active, "epoch": epoch}).encode()


def silent(timeout_s):
    time.sleep(timeout_s)
    return b""


def test_the_site_with_the_newest_epoch_comes_first_and_one_that_refuses_reports_comes_last():
    order = SiteOrder([lambda timeout_s: b"", answering(True, 1), answering(False, 2), answering(True, 2)])
    until(lambda: order.places() == [3, 2, 1, 0], lambda: str(order.places()))


def test_a_silent_site_is_passed_over_before_its_check_has_ended():
    order = SiteOrder([silent, answering(True, 2)], clock=lambda: 0.0)
    until(lambda: order.places() == [1, 0], "the order", timeout_s=1.5)


def test_servers_without_the_check_keep_their_order_until_one_fails():
    order = SiteOrder([lambda timeout_s: b"<html>"] * 2, clock=lambda: 0.0)
    assert order.places() == [0, 1]
    order.avoid(0)
    assert order.places() == [1, 0]


def test_a_single_server_is_never_checked():
    asked = []
    assert SiteOrder([asked.append]).places() == [0]
    assert asked == []
