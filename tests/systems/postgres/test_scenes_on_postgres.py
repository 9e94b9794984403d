"""All views of a series give the decided answers as well when the job index is in PostgreSQL."""

import pytest

from promises.processes import play_scenes
from promises.scenes.cases import CASES


@pytest.mark.parametrize("case", CASES)
def test_all_views_show_the_expected_result_on_postgresql(postgres, case):
    database = case.replace("-", "_")
    postgres.sql(f"create database {database}")
    (wrong,) = play_scenes(case, "--database", f"{postgres.url.rpartition('/')[0]}/{database}").values()
    assert not wrong, "\n".join(wrong)
    assert postgres.sql(f"select tup_inserted > 0 from pg_stat_database where datname = '{database}'") == [(True,)]
