"""Names of earlier releases that were renamed or moved to another module."""

__all__ = ["NAMES", "PARAMETERS"]

_GIVEN = ("given", "backend")
PARAMETERS = {  # module: function: the old and the new name of a parameter
    "finality.api.http.app": {"build_app": _GIVEN},
    "finality.api.routes.contracts": {"contract_routes": _GIVEN},
    "finality.api.routes.drills": {"drill_routes": _GIVEN},
    "finality.api.routes.expected_runs": {"expected_routes": _GIVEN},
    "finality.api.routes.exports": {"export_routes": _GIVEN},
    "finality.api.routes.job": {"job_routes": _GIVEN, "visible_job": _GIVEN},
    "finality.api.routes.jobs": {"jobs_routes": _GIVEN},
    "finality.api.routes.scaling": {"scaling_routes": _GIVEN},
    "finality.api.routes.sites": {"site_routes": _GIVEN},
    "finality.api.routes.streams": {"stream_routes": _GIVEN},
    "finality.api.routes.summary": {"summary_routes": _GIVEN},
}

NAMES = {  # module: old name: new name, with its module where that is another
    "finality.components.validator_loop": {
        "OPEN": "finality.index.job_query:OPEN",
        "ValidatorOptions": "finality.components.validator:ValidatorOptions",
        "ValidatorService": "finality.components.validator:ValidatorService",
    },
    "finality.features.alerts.notification": {
        "News": "AlertNotification",
        "KNOWN": "finality.features.alerts.alert_state:KNOWN",
        "UTC": "datetime:UTC",
    },
    "finality.core.results.success_rate": {
        "BUILT_IN": "finality.core.contracts.document:BUILT_IN",
        "verdict_of": "finality.old_names.achievement:verdict_of",
    },
    "finality.verify.refold.state_machine": {"UNKNOWN_TIME": "finality.verify.refold.parse_events:UNKNOWN_TIME"},
    "finality.api.routes.contracts": {
        "EVENTS_BODY": "finality.api.http.limits:EVENTS_BODY",
        "REHEARSED": "finality.api.http.limits:REHEARSED",
    },
    "finality.cli.contracts": {
        "OPEN": "finality.features.contracts.dry_run:OPEN",
        "OUTCOMES": "finality.core.jobs.outcome:OUTCOMES",
        "COMMAND": "finality.core.records:COMMAND",
        "EVENT": "finality.core.records:EVENT",
        "MAX_DOCUMENT": "finality.core.contracts.contract:MAX_DOCUMENT",
        "apply_contract": "finality.features.contracts.apply:apply_contract",
        "load": "finality.features.contracts.files:load",
        "rehearse": "finality.features.contracts.dry_run:rehearse",
    },
    "finality.kafka.output_resume": {name: f"finality.core.records:{name}" for name in ("COPY", "KIND", "SEED")},
    "finality.site.takeover.epoch_command": {name: f"finality.core.records:{name}" for name in ("COMMAND", "KIND")},
    "finality.core.jobs.state": {"NO_TIME": "finality.core.jobs.job:NO_TIME"},
    "finality.api.access.token_admin": {
        "SESSION": "finality.api.access.tokens:SESSION",
        "TOKEN": "finality.api.access.tokens:TOKEN",
    },
    "finality.api.access.authenticator": {"SESSION": "finality.api.access.tokens:SESSION"},
    "finality.api.access.token_refresher": {
        "Keeper": "TokenRefresher",
        "USE": "finality.api.access.tokens:USE",
        "FORGOTTEN_NS": "finality.core.notes:FORGOTTEN_NS",
    },
    "finality.api.access.valid_tokens": {
        "SESSION": "finality.api.access.tokens:SESSION",
        "TOKEN": "finality.api.access.tokens:TOKEN",
        "USE": "finality.api.access.tokens:USE",
    },
    "finality.index.write_index": {"Said": "finality.index.runs:Run"},
    "finality.api.service": {
        "ApiOptions": "finality.old_names.api_service:ApiOptions",
        "ApiService": "finality.old_names.api_service:ApiService",
        "VERIFY_S": "finality.api.http.limits:VERIFY_S",
    },
    "finality.api.routes.alerts": {"alert_routes": "finality.old_names.api_service:alert_routes"},
    "finality.api.routes.sites": {"PATIENCE_S": "finality.runtime.cached_results:PATIENCE_S"},
    "finality.cli.actions": {"PAUSE": "finality.features.actions.request_store:PAUSE"},
    "finality.cli.jobs": {"proof_of": "finality.api.operations.jobs:proof_of"},
    "finality.cli.site": {"judge": "finality.cli.site_status:judge"},
    "finality.features.contracts.apply": {
        "MAX_FILE": "finality.core.contracts.read_yaml:MAX_FILE",
        "SOURCES": "finality.sources.registry:SOURCES",
    },
    "finality.cli.fleets": {"FLEET": "finality.features.scaling.decisions:FLEET"},
    "finality.features.actions.request_store": {"ORDER": "finality.features.actions.request_history:ORDER"},
    "finality.features.alerts.request_validation": {
        "SILENCE": "finality.features.alerts.silences:SILENCE",
        "AlertNotes": "finality.old_names.note_commands:AlertNotes",
    },
    "finality.features.actions.request_history": {
        "recorded_orders": "finality.old_names.note_commands:recorded_orders"
    },
    "finality.cli.dead_letters": {
        "NAMED": "finality.sources.registry:NAMED",
        "UTC": "datetime:UTC",
        "letters_of": "finality.site.dead_letters:letters_of",
    },
    "finality.features.alerts.listing": {"ALERT": "finality.features.alerts.alert_state:ALERT"},
    "finality.features.alerts.service": {"ALERT": "finality.features.alerts.alert_state:ALERT"},
    "finality.features.scaling.fleet_store": {
        "DECISION": "finality.features.scaling.decisions:DECISION",
        "FLEET": "finality.features.scaling.decisions:FLEET",
    },
    "finality.features.schedules.checker": {
        "Minder": "ScheduleChecker",
        "TIMETABLE": "finality.features.schedules.expected_runs:TIMETABLE",
        "missed_job": "finality.features.schedules.missed_run_events:missed_job",
    },
    "finality.cli.api": {"UTC": "datetime:UTC"},
    "finality.site.fork.report": {"UTC": "datetime:UTC"},
    "finality.cli.setup": {
        "SOURCES": "finality.sources.registry:SOURCES",
    },
    "finality.core.contracts.contract": {
        "Probe": "LivenessCheck",
    },
    "finality.core.interfaces": {
        "NoProbe": "NoStepHook",
        "Place": "SourcePartition",
        "Probe": "StepHook",
    },
    "finality.core.jobs.apply_commands": {
        "MAX_COMMAND": "finality.core.log.accept_input:MAX_COMMAND",
        "MAX_INT": "finality.core.hashing:MAX_INT",
    },
    "finality.core.jobs.job_rules": {
        "Lack": "UnmetTerms",
        "Reconciler": "JobRules",
    },
    "finality.core.log.read_entries": {
        "Attested": "CertifiedEntry",
    },
    "finality.core.quorum.check_saved_state": {
        "marker_of": "commit_of",
    },
    "finality.core.quorum.replica": {
        "MAX_BLOCK_BYTES": "finality.core.log.accept_blocks:MAX_BLOCK_BYTES",
        "Row": "OwnEntry",
    },
    "finality.core.quorum.state_topic": {
        "Marker": "CommitRecord",
        "decode_marker": "decode_commit",
        "encode_marker": "encode_commit",
    },
    "finality.core.quorum.votes": {
        "AttestWrite": "VoteWrite",
        "Fact": "HashAtIndex",
        "Lease": "LeaderLease",
        "Ledger": "VoteStore",
        "Row": "VoterState",
    },
    "finality.core.results.dead_letter": {
        "Origin": "SourceOffset",
    },
    "finality.core.results.job_table": {
        "Mark": "Checkpoint",
        "Origin": "ReadModelStart",
        "Word": "LatestEntry",
        "decode_mark": "decode_checkpoint",
        "encode_mark": "encode_checkpoint",
        "word_of": "latest_entry_of",
    },
    "finality.core.results.rows_from_state": {
        "words_of_state": "entries_of_state",
    },
    "finality.core.sink_buffer": {
        "Link": "Transfer",
    },
    "finality.kafka.client.group_reader": {
        "Standing": "GroupProgress",
        "standing_of": "progress_of",
    },
    "finality.kafka.load_state": {
        "Marked": "Accepted",
        "Recovered": "LoadedReplica",
        "marked": "accepted_of",
    },
    "finality.kafka.setup.cluster_topics": {"KEEPING": "finality.kafka.setup.topic_plan:KEEPING"},
    "finality.kafka.setup.create_topics": {
        "Site": "KafkaSite",
    },
    "finality.lab.simulation.models.network": {
        "Link": "NetworkLink",
    },
    "finality.lab.simulation.models.votes": {
        "ModelLedger": "ModelVoteStore",
    },
    "finality.lab.simulation.simulated_site": {
        "Site": "SimulatedSite",
    },
    "finality.lab.stack.status": {
        "Row": "ServerState",
    },
    "finality.redis.vote_store": {
        "RedisLedger": "RedisVoteStore",
    },
    "finality.runtime.build": {
        "SiteHandle": "finality.site.open_site:OpenSite",
        "context_of": "finality.cli.context:context_of",
        "ledger_names": "finality.site.open_site:vote_store_names",
        "ledger_of": "finality.site.open_site:vote_store_of",
        "open_site": "finality.site.open_site:open_site",
        "read_model_of": "finality.site.open_site:read_model_of",
    },
    "finality.site.close_gap": {
        "name_gap": "finality.cli.sources:name_gap",
    },
    "finality.site.jobs": {
        "Words": "LatestEntries",
        "attested_left": "entries_left",
        "attested_of": "certified_entries",
        "words_of_jobs": "latest_entries",
    },
    "finality.site.status": {
        "idle_line": "finality.site.status_lines:idle_line",
        "standing_of": "status_of",
    },
    "finality.sources.dbt": {
        "Dbt": "finality.sources.dbt.log_lines:Dbt",
        "UTC": "datetime:UTC",
    },
    "finality.sources.slurm": {
        "COLUMNS": "finality.sources.slurm.rows:COLUMNS",
        "COLUMNS_HEADER": "finality.sources.slurm.rows:COLUMNS_HEADER",
        "ENDED": "finality.core.event:ENDED",
        "MAX_BYTES": "finality.sources.reading.limits:MAX_BYTES",
        "Slurm": "finality.sources.slurm.accounting:Slurm",
        "UTC": "datetime:UTC",
    },
    "finality.sources.github": {
        "ENDED": "finality.core.event:ENDED",
        "GitHub": "finality.sources.github.source:GitHub",
    },
    "finality.sources.kubernetes": {
        "ENDED": "finality.core.event:ENDED",
        "KINDS": "finality.sources.kubernetes.states:KINDS",
        "Kubernetes": "finality.sources.kubernetes.source:Kubernetes",
        "MAX_BYTES": "finality.sources.reading.limits:MAX_BYTES",
        "MAX_TIME": "finality.core.event:MAX_TIME",
        "MOST_ATTEMPTS": "finality.sources.kubernetes.status_strings:MOST_ATTEMPTS",
    },
    "finality.sources.kubernetes.states": {
        "State": "finality.sources.kubernetes.status_strings:State",
        "WORDS": "finality.sources.kubernetes.status_strings:WORDS",
        "code": "finality.sources.kubernetes.status_strings:code",
        "conditions": "finality.sources.kubernetes.status_strings:conditions",
        "count": "finality.sources.kubernetes.status_strings:count",
        "flink": "finality.sources.kubernetes.operators:flink",
        "foreign": "finality.sources.kubernetes.custom_resources:foreign",
        "phase_of": "finality.sources.kubernetes.status_strings:phase_of",
    },
    "finality.core.jobs.job": {
        "export_extra": "finality.core.jobs.serialize_job:export_extra",
        "export_job": "finality.core.jobs.serialize_job:export_job",
        "import_job": "finality.core.jobs.serialize_job:import_job",
        "text": "finality.core.jobs.serialize_job:text",
    },
    "finality.workers.copier.loop": {
        "CopierPorts": "CopierInterfaces",
    },
    "finality.workers.reconciler.catch_up_progress": {
        "Origin": "ReplicaStart",
        "Recovered": "CatchUp",
        "Recovery": "CatchUps",
    },
    "finality.workers.reconciler.leader": {
        "Seat": "Leadership",
    },
    "finality.workers.reconciler.lease": {
        "Claim": "LeaseHolder",
    },
    "finality.workers.reconciler.reader_liveness": {
        "Feed": "Liveness",
    },
    "finality.lab.simulation.check_invariants": {"RAW": "finality.lab.simulation.workload:RAW"},
    "finality.workers.ingest": {
        "CAUSE": "finality.core.records:CAUSE",
        "EVENT": "finality.core.records:EVENT",
        "KIND": "finality.core.records:KIND",
        "PART": "finality.core.records:PART",
        "RAW": "finality.core.records:RAW",
        "REJECTED": "finality.core.records:REJECTED",
        "SOURCE": "finality.core.records:SOURCE",
        "TRACE": "finality.core.records:TRACE",
        "MAX_EVENT_BYTES": "finality.core.event:MAX_EVENT_BYTES",
    },
    "finality.workers.reconciler.loop": {
        "COMMAND": "finality.core.records:COMMAND",
        "KIND": "finality.core.records:KIND",
        "ReconcilerPorts": "ReconcilerInterfaces",
        "TICK": "finality.core.records:TICK",
    },
    "finality.core.metrics": {"Meaning": "MetricDefinition"},
    "finality.core.jobs.fold": {"Made": "EmittedEntry"},
    "finality.core.jobs.entries": {"Made": "EmittedEntry"},
    "finality.core.jobs.unmet_requirements": {"Lack": "UnmetTerms"},
    "finality.core.results.output_record": {"Said": "EntrySummary"},
    "finality.workers.reconciler.partition_state": {"Place": "PartitionContext"},
    "finality.verify.refold.job_lifecycle": {"Life": "JobLifecycle"},
    "finality.runtime.run_loop": {"Together": "CombinedLoop"},
    "finality.features.actions.targets.execution_context": {"Means": "ExecutionContext"},
    "finality.features.alerts.rate_limited_sender": {"Postman": "SenderThread"},
    "finality.features.alerts.alert_state": {"Standing": "StoredAlert", "Told": "DeliveryState"},
    "finality.features.drills.servers": {"Ground": "DrillServers"},
    "finality.client.site_selector": {"Leader": "SiteSelector"},
    "finality.site.takeover.failback_steps": {"WayBack": "FailbackSteps"},
    "finality.site.takeover.preconditions": {"Wanted": "TakeoverRequest", "Seen": "ObservedSite"},
    "finality.site.fork.diverged_outcomes": {"Told": "DivergedOutcome"},
}
