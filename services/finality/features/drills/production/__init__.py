"""Runs a drill in the production namespace, by switching over the live sites with their own services and jobs.

`plan.py` checks and describes what would happen, `saved_records.py` and `save_source_records.py` select the records for
the report, and `lifecycle.py` runs the whole drill. Nothing here starts or stops a service, creates or deletes a topic,
or sends an event.
"""
