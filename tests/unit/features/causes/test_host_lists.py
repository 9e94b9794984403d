"""A label that lists hosts counts for each of them."""

from random import Random

import pytest

from finality.features.causes.host_lists import members_of
from finality.features.causes.report import heat_map
from finality.features.causes.run_table import Miss, Observation, RunTable
from finality.features.causes.sample import Sample
from finality.features.causes.search import search


@pytest.mark.parametrize(
    ("text", "hosts"),
    [("g[03,09-10],login", "g03 g09 g10 login"), ("r[1-2]n[8-9]", "r1n8 r1n9 r2n8 r2n9"), ("a, b,a", "a b")],
)
def test_a_list_is_expanded(text, hosts):
    assert members_of(text) == tuple(hosts.split())


@pytest.mark.parametrize("text", ["g[1-999999999]", "g[1-99][1-99]", "g[3-1]", "g[1", "g[]", "a b,c", "[1"])
def test_other_text_stays_one_value(text):
    assert members_of(text) == (text,)


def table_of(seed, bad):
    dice = Random(seed)
    runs = []
    for number in range(200):
        nodes = sorted(dice.sample(range(1, 17), 3))
        miss = Miss(str(number)) if bad in nodes or dice.random() < 0.06 else None
        runs.append(Observation(number * 10**11, "t/s", {"node": f"gpu[{','.join(f'{n:02}' for n in nodes)}]"}, miss))
    return RunTable(runs, 1_000), sum(f"{bad:02}" in run.labels["node"] for run in runs)


def test_a_bad_node_is_found_and_counted_among_the_others():
    table, count = table_of(1, 7)
    assert [one.labels for one in search(Sample(table))] == [(("labels.node", "gpu07"),)]
    top = heat_map(table, "node").rows[0]
    assert (top.value, sum(top.missed), table.with_label("node", "gpu07").count(1)) == ("gpu07", count, count)


def test_lists_of_good_nodes_rarely_give_a_cause():
    assert sum(bool(search(Sample(table_of(seed, 99)[0]))) for seed in range(40)) <= 2
