"""Three voters and an ingest under load: stuck steps are recovered from, and differing settings are shown."""

import sys
from pathlib import Path

from support.waiting import until

TABLES = '[reload]\nprobe = "2s"\n[watchdog]\ntimeout = "5s"\n'
STUCK = (sys.executable, str(Path(__file__).with_name("stuck_finality.py")))


def test_stuck_components_give_up_their_leases_and_lose_no_event(site):
    def start(*words, config=None):
        return site.start("run", *words, command=STUCK, config=config)

    def leaders():
        return [row["leader"] for row in site.status()["partitions"]]

    def stick(served, component, how):
        (site.folder / "next").write_text(how)
        (site.folder / "next").replace(site.folder / f"{component}.{served.process.pid}.stuck")

    site.voters = ["r1", "r2", "r3"]
    site.set_up(TABLES)
    voters = {name: start("reconciler", "--replica", name) for name in site.voters}
    ingest = start("ingest")
    site.start("run", "projector")
    site.begin_load()
    until(lambda: len(site.status()["processes"]) == 5, "all reports")
    assert site.status()["drift"] == []

    first = until(lambda: leaders()[0], "a leader")
    stick(voters[first], "reconciler", "spin_in_python")
    stick(ingest, "ingest", "spin_in_python")
    until(lambda: leaders()[0] not in (first, None), "another leader")
    for served in (voters[first], ingest):
        assert "in spin_in_python" in served.logs("step_stuck")["message"]
        served.logs("restarting")
        until(lambda: served.page("/readyz")[0] == 200, f"{served.process} to be ready again")  # noqa: B023
        assert [value for _, value in served.metric("finality_watchdog_interrupts_total")] == [1]

    second = until(lambda: min(set(leaders()) - {first, None}, default=None), "a second leader")
    (third,) = set(voters) - {first, second}
    stick(voters[second], "reconciler", "block_in_c")
    stick(ingest, "ingest", "hold_the_interpreter")
    assert "in block_in_c" in voters[second].logs("step_stuck")["message"]
    voters[second].process.assert_exits(1)
    assert "cannot be interrupted" in voters[second].events("failed")[0]["message"]
    ingest.process.assert_exits(12)
    assert "in hold_the_interpreter" in ingest.process.output
    start("ingest")
    until(lambda: set(leaders()) <= {first, third}, "the other voters to lead")
    site.login = site.secured.login("b")
    assert site.reloads(voters[third], TABLES, "reloaded").endswith("rebuilt reconciler")
    site.lost_nothing()  # This needs the vote of the first one, which was interrupted while it folded.

    (other := site.folder / "other.toml").write_text(
        site.text(f"max_source_lag_s = 31\n{TABLES}", site.secured.login("a"))
    )
    returned = start("reconciler", "--replica", second, config=other)
    (drift,) = until(lambda: site.status()["drift"], "the drift")
    assert drift["section"] == "max_source_lag_s"
    (alone,) = min(drift["fingerprints"].values(), key=len)
    assert alone.startswith(f"reconciler/{second}@")
    assert alone.endswith(f":{returned.process.pid}")
    assert "settings drift in max_source_lag_s" in site.command("site", "status", code=None).out
    ours, theirs = (
        {*(tuple(map(row.get, ("section", "fingerprint"))) for row, _ in one.metric("finality_settings_info"))}
        for one in (returned, voters[third])
    )
    assert [section for section, _ in ours - theirs] == ["max_source_lag_s"]
