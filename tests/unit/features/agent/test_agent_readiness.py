"""The agent is ready only while the API takes its reports."""

from __future__ import annotations

import sys
from contextlib import closing

import pytest

from finality.features.agent.service import Agent
from finality.features.agent.settings import AgentSettings
from support.waiting import until
from support.web.raw_servers import RawServer, response


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the agent needs Linux")
def test_the_agent_is_not_ready_before_the_first_answer_or_while_the_api_fails(tmp_path, monkeypatch):
    monkeypatch.setattr("finality.features.agent.service._REPORT_S", 0.0)
    (tmp_path / "cgroup.controllers").write_text("cpu memory\n")
    with closing(RawServer()) as api:
        api.reply = lambda request: response(200, b"[]")
        settings = AgentSettings("n1", api.url, ebpf=False, cgroup_fs=tmp_path, pod_logs=tmp_path, state=tmp_path / "s")
        with closing(Agent(settings)) as agent:

            def is_failing():
                return {figure[0]: figure[1] for figure in agent.metrics()}["finality_agent_api_failing"]

            assert (agent.trouble, is_failing()) == ("the API has not answered yet", False)
            until(lambda: not agent.trouble, "the first answer", agent.step)
            api.reply = lambda request: response(503, b"")
            until(lambda: "503" in agent.trouble and is_failing(), "the failure", agent.step)
            api.reply = lambda request: response(200, b"[]")
            until(lambda: not agent.trouble and not is_failing(), "the recovery", agent.step)
