"""Reports the runs of scripts. This is the code behind `finality exec` and `finality.client.job`.

Start with `command.py`, and then read `reported_run.py`. The package uses only the standard library, and loads what it
needs for HTTP after the command has started. It must run on Python 3.9, because `single_file.py` packs it for other
machines.
"""
