"""The judge detects a wrong time, zone or summary in a story that crosses a daylight saving change."""

import copy
import pickle

import pytest

from promises.judge import Judge
from promises.processes import python

_PROGRAM = """
import pickle, sys
from promises.stories.design import ContractDesign
from promises.stories.story import Step, Story
from promises.virtual.installation import play_story

design = ContractDesign(schedule="cron", is_local=True, limit="deadline", is_grouped_by_series=True)
endings = ("absent", *["succeeded"] * 4, "hung", "succeeded")
steps = (*(Step("run", 0, {"ending": ending}) for ending in endings), Step("wait", 0, {"seconds": 200}))
day = play_story(Story("clocks", (design,), steps, start="as summer time starts", quiet="1m", mirror="email"))
pickle.dump((day.company, day.seen), sys.stdout.buffer)
"""


@pytest.fixture(scope="module")
def story():
    done = python("-c", _PROGRAM)
    assert done.returncode == 0, done.stderr.decode()
    return pickle.loads(done.stdout)


def test_messages_use_local_time_across_daylight_saving_change(story):
    _, seen = story
    assert [(one.symptom, one.detail) for one in Judge(*story).violations()] == []
    text = " ".join(message.text for message in seen.messages)
    assert " CET slot" in text
    assert " CEST deadline" in text
    (summary,) = seen.summaries
    assert summary.period[1] - summary.period[0] == 23 * 3_600
    assert summary.data["runs"]["missed"] == 2
    assert seen.report_counts[summary.period]


def reword(old, new):
    def tamper(seen):
        seen.messages = [message._replace(text=message.text.replace(old, new)) for message in seen.messages]

    return tamper


def send_utc_in_email(seen):
    seen.messages[0] = seen.messages[0]._replace(text=seen.notifications[0].data["summary"])


def count_the_deadline_from_the_start(seen):
    for job in (job for message in seen.notifications for job in message.jobs if "miss" in job):
        job["miss"] = job["miss"].replace(":40 UTC deadline", ":42 UTC deadline")


def count_a_further_run(seen):
    seen.summaries[0].data["runs"]["met"] += 100


def repeat_under_another_id(seen):
    seen.summaries.append(seen.summaries[0]._replace(id="other"))


@pytest.mark.parametrize(
    ("tamper", "symptom"),
    [
        (reword(" CEST deadline", " CET deadline"), "wrong time of a deadline"),
        (reword("missed its 01:", "missed its 02:"), "wrong time of a slot"),
        (reword("missed its", "overslept its"), "unexplained time"),
        (send_utc_in_email, "time in the wrong zone"),
        (count_the_deadline_from_the_start, "wrong time of a deadline"),
        (count_a_further_run, "summary differs from the report"),
        (repeat_under_another_id, "second summary of a period"),
        (lambda seen: seen.summaries.clear(), "summary not sent"),
    ],
)
def test_judge_detects_wrong_times_and_summaries(story, tamper, symptom):
    company, seen = copy.deepcopy(story)
    tamper(seen)
    assert symptom in {one.symptom for one in Judge(company, seen).violations()}
