"""One file for each kind of target: what is sent, and whether sending it again does harm.

| target | the same order twice |
| --- | --- |
| airflow trigger | one run: its id is the order's |
| airflow clear | clears what has failed by then: nothing, while the run goes on |
| kubernetes job | one Job: its name is the order's |
| kubernetes restart | one rollout: an annotation names the order |
| argo | the workflow is asked first: one that runs is left alone |
| github | likewise |
| dbt | never run twice |
| slurm requeue | a job that waits is left alone |
| slurm submit | the queue is asked first: a comment names the order |
| http, command | never sent twice, unless the action says `idempotent` |
"""

from finality.executor.targets.carry_out import Means, Result, carry_out, may_repeat

__all__ = ["Means", "Result", "carry_out", "may_repeat"]
