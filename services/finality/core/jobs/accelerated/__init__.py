"""Connects the fold to the job store of the optional accelerator."""

# The accelerator and Python divide the work as follows.
#
# Ingest: the accelerator maps `canonical` and `google-borg` records in their usual spelling, and the `openlineage`
# events of plain runs, Airflow tasks, Spark applications and queries, and dbt nodes. Python maps those of DAG runs,
# reruns and Dagster, those with a Spark exception, and every record that is rejected.
#
# Reconciler: besides the contracts that docs/operate/DEPLOYMENT.md lists, Python takes commands, events of finished
# jobs, and runs that exceed their deadline, start another attempt under one, or are cancelled in a slot or less than
# `settle` after their last open report.
#
# Projector: the accelerator builds the output records of deltas and outcomes. Python takes all other entries, and
# every block that has a command.
#
# All readers use the accelerator for hash chains, state digests and the loading of a checkpoint.
