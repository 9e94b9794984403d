"""Stories of the simulated company keep the promises as well when the job index is in PostgreSQL."""

from promises.processes import play

STORIES = [f"1.{number}" for number in range(1, 13)]


def test_stories_have_only_known_violations(postgres, tmp_path):
    results = []
    for number, story in enumerate(STORIES):
        postgres.sql(f"create database story_{number}")
        url = f"{postgres.url.rpartition('/')[0]}/story_{number}"
        results += play(tmp_path, "--story", story, "--database", url)
        assert postgres.sql(f"select tup_inserted > 0 from pg_stat_database where datname = 'story_{number}'") == [
            (True,)
        ]
    violations = [one["story"] for result in results for one in result["violations"]]
    assert not violations, "\n\n".join(violations)
    assert sum(result["notifications"] for result in results) > 50
