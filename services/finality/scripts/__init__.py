"""Internal. Reports the runs of scripts: the code behind `finality exec` and `finality.client.job`.

It uses only the standard library, and loads what it needs for HTTP after the command has started.
"""
