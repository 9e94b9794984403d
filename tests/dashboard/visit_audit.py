"""An auditor finds who amended and who redacted a job."""

from playwright.sync_api import expect
from visit_team import Member


def audit(browser, base):
    user = Member(browser, base)
    job = "beta/script/default/run/billing@1"
    user.report("billing", "1", message="PRIVATE")
    user.report("billing", "1", "SUCCEEDED")
    for path, body in (
        ("jobs/redact", {"key": job, "reason": "It names a <b>customer."}),
        ("jobs/rerun", {"key": job, "action": "ticket"}),
    ):
        answer = user.context.request.post(
            f"{base}/api/v1/operations/{path}", data=body, headers={"authorization": f"Bearer {user.token}"}
        )
        assert answer.ok, answer.text()
    user.follow("Audit")
    for text in ("Requested a rerun of", "It names a <b>customer.", "Unverified"):
        user.sees("table.audit", text)
    assert "acme" not in user.page.content()
    user.look_at_both_widths("audit")
    user.page.get_by_label("Filter by kind").select_option("redaction")
    user.press("Filter")
    expect(user.page.locator("tbody tr")).to_have_count(1)
    user.follow(job.partition("/")[2])
    user.sees("#history", "Sent by beta-admin; arrived")
    user.sees("#proof", "was redacted")
    assert "PRIVATE" not in user.page.content()
    user.look_at_both_widths("amended")
    return user.wrong
