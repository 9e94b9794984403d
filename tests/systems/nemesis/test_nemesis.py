"""Real installations keep the promises under sequences of partial failures."""

from systems.nemesis.play import play


def test_a_short_sequence_keeps_the_promises(tmp_path):
    faults = [
        ("partitions added to finality.raw.canonical", 10),
        ("serve started twice", 150),
        ("freeze the whole machine", 65),
        ("black hole to kafka for raw.", 70),
    ]
    found, observed = play("one", 0, 0, tmp_path, faults)
    assert found == []
    assert {run.truth for run in observed.runs} == {"succeeds", "fails", "hangs"}
    assert "DUPLICATE_VOTER" in {call.body["data"]["jobs"][0]["job"] for call in observed.system_alerts[:1]}


def assert_kept(layout, seeds, folder):
    for seed in seeds:
        (folder / str(seed)).mkdir()
        found, _ = play(layout, seed, 10, folder / str(seed))
        assert found == [], f"seed {seed}"


def test_one_serve_layout_keeps_the_promises(tmp_path):
    assert_kept("one", [1, 2], tmp_path)


def test_quorum_layout_keeps_the_promises(tmp_path):
    assert_kept("quorum", [5], tmp_path)


def test_two_sites_layout_keeps_the_promises(tmp_path):
    assert_kept("two-sites", [8, 9], tmp_path)


def test_compose_layout_keeps_the_promises(tmp_path):
    assert_kept("compose", [11], tmp_path)
