"""The command lines that run both directly and through the API. Each starts with its exit code.

The fields in braces come from `TeamSite.populate`. A line with [--json] runs with and without that option.
"""

# These change nothing, so both paths must print the same bytes.
QUERIES = """
0 jobs list [--json]
0 jobs list --limit 1 --outcome violated
0 jobs list --order newest --json
0 jobs list --order key
0 jobs list absent
2 jobs list --outcome BROKEN
2 jobs list --site absent
0 jobs show {job} [--json]
2 jobs show {job}9
2 jobs show invalid
0 jobs logs {job}
2 jobs logs {job}9
2 jobs logs {job} --attempt 9
0 jobs explain {job} [--json]
2 jobs explain {job}9
2 jobs quarantine {job}
2 jobs rerun {job}
0 series list [--json]
0 series show payroll --tenant {team}
2 series show payroll
0 series shared
0 contracts list
0 contracts show payroll --tenant {team} [--json]
2 contracts show absent
0 contracts expected [--json]
1 contracts diff {team}-next.yaml [--json]
2 contracts apply {team}-invalid.yaml
3 contracts apply absent.yaml
0 sources show [--json]
0 sources show payments
2 sources remove absent
0 sources suggest --topic {topic} --tenant {team}
0 sources close-gap {topic} 0
0 diff -f {team} --prune
1 diff -f {team}-next.yaml --prune [--json]
2 apply -f {team}-invalid.yaml
0 rollouts status [--json]
2 rollouts abort payroll --tenant {team}
2 rollouts start {team}-next.yaml --steps 50,5
0 alerts list [--json]
0 alerts why {job} [--json]
0 alerts silences [--json]
0 summaries list [--json]
2 summaries preview absent
2 alerts acknowledge absent
2 alerts close absent
2 alerts test absent
2 alerts test mail
0 actions list [--json]
0 actions list --waiting
0 dead-letters list [--json]
0 dead-letters show {letter} [--json]
1 dead-letters replay {letter} [--json]
2 dead-letters show 0:99999
0 causes [--json]
0 api token list [--json]
2 api token remove absent
0 audit [--json]
"""

# These make a change or print the current time. One team runs them directly, and another through the API.
SEQUENCE = """
1 site status
0 report --tenant {team} [--json]
1 contracts dry-run {team}-next.yaml --history 1d --fail-on VIOLATED [--json]
0 contracts suggest --history 1d --tenant {team}
0 contracts apply {team}-extra.yaml [--json]
0 contracts remove extra --tenant {team} [--json]
0 sources apply {team}-hooks.yaml
0 sources remove hooks --tenant {team}
0 rollouts start {team}-next.yaml
0 rollouts promote payroll --tenant {team}
0 rollouts abort payroll --tenant {team} --reason early
0 jobs quarantine {open}
0 jobs release {open} --json
0 jobs close --older-than 7d --tenant {team}
0 jobs close {open} --json
0 jobs limit {team} 500
0 jobs rerun {job} --action restart
0 actions approve {approve}
0 actions reject {reject}
0 actions pause --reason move
0 actions resume
0 alerts silence --tenant {team} --contract payroll --for 1h --reason disks
0 alerts unsilence {silence}
0 alerts acknowledge {alert} --comment mine
0 alerts close {alert}
0 alerts test {team}
0 summaries set team@{team}.example --tenant {team} --every 08:00
0 summaries preview team@{team}.example --tenant {team}
0 summaries remove team@{team}.example --tenant {team}
0 jobs redact {job} --reason password
0 jobs redact {job} --undo
0 jobs excuse {job} --reason holiday
0 series set payroll --tenant {team} --owner finance
0 contracts set payroll --tenant {team} --notify=
0 series pause payroll --tenant {team} --for 3d
0 series resume payroll --tenant {team}
0 series pause payroll --tenant {team} --every 22:00 --for 3h
0 series resume payroll --tenant {team} --repeating
0 series share payroll --tenant {team} --with gamma
0 series unshare payroll --tenant {team} --with gamma
0 series retire payroll --tenant {team} --reason off
0 apply -f {team}-next.yaml --prune
0 series monitor yearly --tenant {team} --cron @yearly --zone UTC --notify= --yes
0 series rename yearly annual --tenant {team}
0 series delete annual --tenant {team}
0 api token add --name {team}-guest --role reader --tenant {team}
0 api token remove {team}-guest
"""


def cases_in(table):
    """Each exit code with its command line."""
    for row in table.strip().splitlines():
        for line in dict.fromkeys(row[2:].replace(" [--json]", option) for option in ("", " --json")):
            yield int(row[0]), line
