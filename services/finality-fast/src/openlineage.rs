//! Maps the usual OpenLineage events as `sources/openlineage.py` does: those of plain runs, of Airflow's tasks, of
//! Spark's applications and queries, and of dbt's nodes.
//!
//! It leaves to Python every record that gives several events, and every text that would be shortened.

use crate::event::{Event, MAX_LABELS, Pairs, is_link, is_plain_name};
use crate::json::{NO_TIME, Reader};
use crate::parts::Parts;
use crate::tree::Value;
use crate::written::rfc_3339;
use pyo3::prelude::*;

const MAX_ATTEMPT: i64 = 1_000_000;
const MAX_TAG: usize = 128;
const LAUNCHER_NAMESPACE: &str = "finality-exec";

/// The Rust counterpart of `LineageKernel` in `sources/openlineage.py`.
#[derive(FromPyObject)]
pub struct Lineage<'py> {
    parts: Bound<'py, Parts>,
    run_prefix: String,
    task_prefix: String,
    launcher_of: Bound<'py, PyAny>,
    first_run: Bound<'py, PyAny>,
}

impl Lineage<'_> {
    /// Passes the record's event to `take`.
    pub fn map<T>(&self, value: &[u8], take: impl FnOnce(&Event) -> Option<T>) -> Option<T> {
        let record = self.parts.get().tree(value)?;
        let facets = record.at(&["run", "facets"]);
        let job_facets = record.at(&["job", "facets"]);
        let parent =
            [facets.at(&["parent"]), facets.at(&["parentRun"])].into_iter().find(|one| !one.members().is_empty());
        let parent = parent.unwrap_or(&Value::Other);
        if needs_python(&record, facets)? {
            return None;
        }
        let run_id = record.text_at(&["run", "runId"]).filter(|id| !id.is_empty())?;
        let namespace = record.text_at(&["job", "namespace"])?;
        let name = joined(namespace, record.text_at(&["job", "name"])?);
        let kind = record.text_at(&["eventType"])?;
        let (at, precision) = rfc_3339(record.text_at(&["eventTime"])?)?;
        let start = if kind == "START" { at } else { NO_TIME };
        let (slot, trigger) = schedule_of(facets, start)?;
        let labels = labels_of(job_facets, facets, trigger)?;
        let metrics = metrics_of(&record)?;
        let (parent_id, root_id) = self.ancestors(parent, facets, namespace)?;
        let launcher = self.launcher(parent)?;
        let mut parent_key = key_of(&self.run_prefix, &parent_id).filter(|key| key.len() <= 512)?;
        let root_key = key_of(&self.run_prefix, &root_id)?;
        let (phase, reason) = phase_of(kind, &labels)?;
        if !launcher.is_empty() {
            parent_key = launcher;
        } else if kind == "FAIL" && !parent_id.is_empty() && label(&labels, "integration") == "SPARK" {
            return None;
        }
        let mut job = key_of(&self.run_prefix, run_id).filter(|key| key.len() <= 512)?;
        let mut event = Event {
            at,
            attempt: 1,
            labels,
            metrics: metrics.iter().map(|(name, sum)| (*name, sum.as_str())).collect(),
            name: &name,
            parent: &parent_key,
            phase,
            precision,
            reason,
            root: &root_key,
            series: &name,
            slot,
            start,
            url: url_of(facets)?,
            word: kind,
            ..Event::empty()
        };
        if facets.has("airflow") {
            job = key_of(&self.task_prefix, &as_task(&mut event, facets.at(&["airflow"]), &parent_id)?)?;
        } else if label(&event.labels, "integration") == "AIRFLOW" {
            return None;
        }
        if ends_children(kind, &event.labels) || proves_application(kind, &event.labels, parent) {
            return None;
        }
        event.job = &job;
        describe_ending(&mut event, facets)?;
        event.is_usual().then(|| take(&event))?
    }

    /// The key of the run of `finality exec` that launched Spark, or "".
    fn launcher(&self, parent: &Value) -> Option<String> {
        if parent.text_at(&["root", "job", "namespace"])? != LAUNCHER_NAMESPACE {
            return Some(String::new());
        }
        let facet = parent.to_python(self.launcher_of.py())?;
        self.launcher_of.call1((facet,)).ok()?.extract().ok()
    }

    /// The IDs of the parent run and the root run. The tasks of a cleared DAG run are left to Python.
    fn ancestors(&self, parent: &Value, facets: &Value, namespace: &str) -> Option<(String, String)> {
        let parent_id = parent.text_at(&["run", "runId"])?;
        let root_id = parent.text_at(&["root", "run", "runId"])?;
        if !facets.has("airflow") {
            return Some((parent_id.into(), root_id.into()));
        }
        let dag_run = facets.at(&["airflow", "dagRun"]).to_python(self.first_run.py())?;
        let found = self.first_run.call1((parent_id, namespace, dag_run)).ok()?;
        let (first_id, clearings): (String, u32) = found.extract().ok()?;
        if clearings > 0 {
            return None;
        }
        let root_id = if root_id == parent_id { first_id.clone() } else { root_id.into() };
        Some((first_id, root_id))
    }
}

/// Whether the record is that of a DAG run, of Dagster, of an action, of the wrapper, or of Spark with an exception.
fn needs_python(record: &Value, facets: &Value) -> Option<bool> {
    Some(
        ["airflowDagRun", "airflowState", "spark.exception"].iter().any(|name| facets.has(name))
            || record.text_at(&["producer"])?.ends_with("/integration/dagster")
            || record.text_at(&["producer"])? == "finality:exec"
            || facets.text_at(&["airflow", "dagRun", "run_id"])?.starts_with("finality"),
    )
}

/// Whether the record ends a Spark application or a dbt command, which gives a second event for its children.
fn ends_children(kind: &str, labels: &Pairs) -> bool {
    matches!(kind, "COMPLETE" | "FAIL" | "ABORT")
        && matches!((label(labels, "integration"), label(labels, "type")), ("SPARK", "APPLICATION") | ("DBT", "JOB"))
}

/// Whether the record completes a Spark query, which gives a second event for its application.
fn proves_application(kind: &str, labels: &Pairs, parent: &Value) -> bool {
    kind == "COMPLETE"
        && matches!((label(labels, "integration"), label(labels, "type")), ("SPARK", "SQL_JOB" | "RDD_JOB"))
        && parent.has("root")
}

fn joined(namespace: &str, name: &str) -> String {
    [namespace, if namespace.is_empty() || name.is_empty() { "" } else { "." }, name].concat()
}

/// A job key, or "" for an empty ID. An ID with unusual characters is left to Python.
fn key_of(prefix: &str, id: &str) -> Option<String> {
    let mut key = String::with_capacity(prefix.len() + id.len() + 8);
    key.push_str(if id.is_empty() { "" } else { prefix });
    for byte in id.bytes() {
        match byte {
            b'/' => key.push_str("%2F"),
            b'[' => key.push_str("%5B"),
            b']' => key.push_str("%5D"),
            b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'\''..=b'.' => key.push(byte.into()),
            b'_' | b'~' | b':' | b'@' | b'!' | b'$' | b';' | b'=' => key.push(byte.into()),
            _ => return None,
        }
    }
    Some(key)
}

fn time_at(value: &Value, path: &[&str]) -> Option<i64> {
    match value.text_at(path)? {
        "" => Some(NO_TIME),
        text => rfc_3339(text).map(|found| found.0),
    }
}

fn phase_of(kind: &str, labels: &Pairs) -> Option<(&'static str, &'static str)> {
    let is_dbt_node = label(labels, "integration") == "DBT" && label(labels, "type") != "JOB";
    Some(match kind {
        "START" | "RUNNING" => ("RUNNING", ""),
        "COMPLETE" => ("SUCCEEDED", ""),
        "FAIL" => ("FAILED", "ERROR"),
        "ABORT" if is_dbt_node => ("SKIPPED", ""),
        "ABORT" => ("CANCELLED", ""),
        "OTHER" if is_dbt_node => ("INCONCLUSIVE", ""),
        "OTHER" | "" => ("", ""),
        _ => return None,
    })
}

/// As `start_before` in Python, to which a start before 1970 is left.
fn start_before(end: i64, seconds: &Value) -> Option<i64> {
    let Value::Number(text) = *seconds else { return Some(NO_TIME) };
    let seconds: f64 = text.parse().ok()?;
    let took_ns = if 0.0 < seconds && seconds < 1e9 { (seconds * 1e6 + 0.5) as i64 * 1_000 } else { 0 };
    if took_ns == 0 { Some(NO_TIME) } else { (end > took_ns).then(|| end - took_ns) }
}

/// Gives an event the attempt and the times of its Airflow task, and returns the task's ID.
fn as_task(event: &mut Event, airflow: &Value, dag_run_id: &str) -> Option<String> {
    let task_id = airflow.text_at(&["task", "task_id"]).filter(|id| !id.is_empty() && !dag_run_id.is_empty())?;
    let instance = airflow.at(&["taskInstance"]);
    event.attempt = instance.count_at(&["try_number"], MAX_ATTEMPT - 1)?.max(1);
    event.max_attempts = airflow.count_at(&["task", "retries"], MAX_ATTEMPT - 1)?.max(0) + 1;
    event.created = time_at(instance, &["queued_dttm"])?;
    if event.word == "COMPLETE" {
        event.start = start_before(event.at, instance.at(&["duration"]))?;
    }
    if event.attempt > event.max_attempts {
        return None;
    }
    if event.phase == "FAILED" && event.attempt < event.max_attempts {
        event.phase = "RETRYING";
    }
    Some(match instance.count_at(&["map_index"], 1_000_000_000)? {
        -1 => format!("{dag_run_id}/{task_id}"),
        index => format!("{dag_run_id}/{task_id}[{index}]"),
    })
}

/// Sets the message, and the revision by which one ending of a run wins over another.
fn describe_ending<'a>(event: &mut Event<'a>, facets: &Value<'a>) -> Option<()> {
    let message = match *facets.at(&["errorMessage", "message"]) {
        Value::Text(text, _) => trimmed(text)?,
        _ => "",
    };
    if matches!(event.phase, "FAILED" | "RETRYING" | "CANCELLED" | "INCONCLUSIVE") {
        event.message = message;
    }
    let rank = match event.phase {
        "SUCCEEDED" | "INCONCLUSIVE" => 1,
        "SKIPPED" | "CANCELLED" => 2,
        "FAILED" => 3,
        _ => return Some(()),
    };
    if !facets.members().iter().any(|member| member.0.starts_with("airflow")) {
        event.revision = rank * 10i64.pow(17) + event.at / 1_000;
    }
    (!message.starts_with("asset planned for run")).then_some(())
}

/// A message that needs no trimming, and whose escapes are those that the encoder writes.
fn trimmed(text: &str) -> Option<&str> {
    let is_visible = |byte: &u8| byte.is_ascii_graphic() && *byte != b'\\';
    let ending = &text.as_bytes()[text.len().saturating_sub(6)..];
    let has_plain_ends = text.as_bytes().first().is_none_or(is_visible) && ending.last().is_none_or(is_visible);
    let is_canonical = Reader::new(&["\"", text, "\""].concat()).text().is_some();
    (has_plain_ends && !ending.contains(&b'\\') && is_canonical).then_some(text)
}

/// A run's slot and trigger, as `schedule_of` in `sources/reading/lineage_facets.py`.
fn schedule_of(facets: &Value, started: i64) -> Option<(i64, &'static str)> {
    let run = facets.at(&["airflow", "dagRun"]);
    let kind = run.text_at(&["run_type"]).filter(|kind| kind.is_ascii())?.rsplit('.').next()?.to_ascii_lowercase();
    let due = if run.text_at(&["run_after"])?.is_empty() { "data_interval_end" } else { "run_after" };
    match kind.as_str() {
        "" => Some((nominal_slot(facets.at(&["nominalTime"]), started)?, "")),
        "scheduled" => Some((time_at(run, &[due])?, "scheduled")),
        "backfill" => Some((time_at(run, &[due])?, "backfill")),
        "manual" | "asset_materialization" => Some((NO_TIME, "manual")),
        "asset_triggered" | "dataset_triggered" => Some((NO_TIME, "asset")),
        "operator_triggered" => Some((NO_TIME, "upstream")),
        _ => Some((NO_TIME, "event")),
    }
}

fn nominal_slot(facet: &Value, started: i64) -> Option<i64> {
    let begin = time_at(facet, &["nominalStartTime"])?;
    let end = time_at(facet, &["nominalEndTime"])?;
    if begin != end && [begin, end, started].contains(&NO_TIME) {
        return Some(NO_TIME);
    }
    Some(if end <= started { end } else { begin })
}

fn label<'a>(labels: &Pairs<'a>, name: &str) -> &'a str {
    labels.iter().find(|label| label.0 == name).map_or("", |label| label.1)
}

fn labels_of<'a>(job_facets: &Value<'a>, facets: &Value<'a>, trigger: &'static str) -> Option<Pairs<'a>> {
    // These are in ascending precedence: of several with one name, the last one counts.
    let mut labels = placement_of(job_facets, facets)?;
    let is_scheduler_trigger = matches!(trigger, "scheduled" | "manual" | "backfill");
    if !trigger.is_empty() && !is_scheduler_trigger {
        labels.push(("trigger", trigger));
    }
    for tag in [job_facets, facets].iter().flat_map(|one| one.at(&["tags", "tags"]).items().iter().take(MAX_LABELS)) {
        let name = tag.text_at(&["key"]).filter(|name| is_plain_name(name))?;
        labels.push((name, tag.text_at(&["value"]).filter(|value| value.len() <= MAX_TAG)?));
    }
    let identifying = [
        ("integration", job_facets.text_at(&["jobType", "integration"])?),
        ("type", job_facets.text_at(&["jobType", "jobType"])?),
        ("invocation", facets.text_at(&["dbt_run", "invocation_id"])?),
        ("trigger", if is_scheduler_trigger { trigger } else { "" }),
    ];
    identifying.iter().all(|label| label.1.len() <= MAX_TAG).then_some(())?;
    labels.extend(identifying.into_iter().filter(|label| !label.1.is_empty()));
    labels.reverse();
    labels.sort_by_key(|label| label.0);
    labels.dedup_by_key(|label| label.0);
    (labels.len() <= MAX_LABELS).then_some(labels)
}

fn placement_of<'a>(job_facets: &Value<'a>, facets: &Value<'a>) -> Option<Pairs<'a>> {
    let found = [
        ("node", facets.text_at(&["spark_applicationDetails", "driverHost"])?),
        ("user", facets.text_at(&["spark_applicationDetails", "userName"])?),
        ("user", facets.text_at(&["airflow", "task", "run_as_user"])?),
        ("queue", facets.text_at(&["airflow", "task", "queue"])?),
        ("pool", facets.text_at(&["airflow", "taskInstance", "pool"])?),
        ("commit", job_facets.text_at(&["sourceCodeLocation", "version"])?),
    ];
    Some(found.into_iter().filter(|label| !label.1.is_empty()).collect())
}

/// The log of an Airflow task, or the page of a Spark application.
fn url_of<'a>(facets: &Value<'a>) -> Option<&'a str> {
    let spark = facets.at(&["spark_applicationDetails"]);
    let addresses = [
        facets.text_at(&["airflow", "taskInstance", "log_url"])?,
        spark.text_at(&["historyUrl"])?,
        spark.text_at(&["proxyUrl"])?,
        spark.text_at(&["uiWebUrl"])?,
    ];
    match addresses.into_iter().find(|address| address.starts_with("https://") || address.starts_with("http://")) {
        Some(url) => is_link(url).then_some(url),
        None => Some(""),
    }
}

/// The counts that the datasets state, each summed, in the order of their names.
fn metrics_of(record: &Value) -> Option<Vec<(&'static str, String)>> {
    let mut metrics = Vec::new();
    for (name, side, path) in [
        ("bytes_out", "outputs", ["outputFacets", "outputStatistics", "size"]),
        ("rows_in", "inputs", ["inputFacets", "inputStatistics", "rowCount"]),
        ("rows_out", "outputs", ["outputFacets", "outputStatistics", "rowCount"]),
    ] {
        let mut sum = None;
        for dataset in record.at(&[side]).items() {
            if let count @ 0.. = dataset.count_at(&path, i64::MAX)? {
                sum = Some(sum.unwrap_or(0) + i128::from(count));
            }
        }
        metrics.extend(sum.map(|sum| (name, sum.to_string())));
    }
    Some(metrics)
}
