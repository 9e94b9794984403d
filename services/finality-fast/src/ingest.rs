//! Maps source records to events, and groups them by input partition, as `workers/ingest/map_batch.py` does.

use crate::event::{first_known, Event, MAX_BYTES};
use crate::json::{is_plain, NO_TIME};
use crate::{borg, written};
use indexmap::IndexMap;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};
use sha2::{Digest, Sha256};

const HISTORY_HEADER: &str = "fn-history";
const PROMPT_MS: i64 = 60_000;

/// The Rust counterpart of `Kernel` in `sources/event_rules.py`.
#[derive(FromPyObject)]
pub struct Kernel {
    /// How the keys of Borg's jobs and tasks begin. None means the source `canonical`.
    borg_prefixes: Option<(String, String)>,
    keeps_messages: bool,
    /// A label with one of these names, or a name with this prefix, may mark a rerun.
    rerun_labels: Vec<String>,
    rerun_prefix: String,
}

/// The events of one input partition: for each one the number of its record, its place and its bytes.
type Group<'py> = (Vec<usize>, Vec<(i64, u8)>, Vec<Bound<'py, PyBytes>>);

fn is_spelled_plainly(key: &str) -> bool {
    key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._~:@!$'()*+,;=-".contains(&byte))
}

/// Whether all of an event's timestamps are unambiguously in nanoseconds.
fn has_nanoseconds(event: &Event) -> bool {
    let times = [event.at, event.start, event.end, event.created, event.slot];
    event.precision == "ns" || times.into_iter().all(|time| time == NO_TIME || time >= 10i64.pow(18))
}

fn is_link(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).unwrap_or_default();
    is_plain(url) && !url.contains(' ') && !rest.is_empty() && !rest.starts_with(['/', '?', '#'])
}

impl Kernel {
    /// The key that decides the partition, hashed, and the bytes of the event. `is_import`: the record has the header
    /// that marks history.
    fn map(&self, value: &[u8], by_root: bool, stored: Option<i64>, is_import: bool) -> Option<(u64, String)> {
        let take = |event: &Event| {
            let is_marked = event.stored != NO_TIME
                || event.ends_children
                || (event.history && stored.is_none())
                || event.name.starts_with(&self.rerun_prefix)
                || event.labels.iter().any(|label| self.rerun_labels.iter().any(|name| name == label.0));
            let root = [event.root, event.parent].into_iter().find(|key| by_root && !key.is_empty());
            let hash = Sha256::digest(root.unwrap_or(event.job));
            let date = first_known([event.end, event.start, event.at]).unwrap_or(NO_TIME);
            let history = event.history || is_import;
            let written = match stored.filter(|stored| history || date < stored - PROMPT_MS * 1_000_000) {
                Some(stored) => Event { history, stored, ..event.clone() }.write(),
                None => event.write(),
            };
            let encoded = Some(written).filter(|encoded| !is_marked && encoded.len() <= MAX_BYTES)?;
            Some((u64::from_be_bytes(*hash.first_chunk()?), encoded))
        };
        match &self.borg_prefixes {
            Some(prefixes) => borg::map(value, prefixes, take),
            None => {
                let exact = Event::read(value).filter(has_nanoseconds);
                take(&exact.or_else(|| written::read(value)).filter(|event| self.stands_as_it_is(event))?)
            }
        }
    }

    fn stands_as_it_is(&self, event: &Event) -> bool {
        [event.job, event.parent, event.root].into_iter().all(is_spelled_plainly)
            && ["", "none", "s", "ms", "us", "ns"].contains(&event.precision)
            && (event.url.is_empty() || is_link(event.url))
            && (event.message.is_empty() || self.keeps_messages)
    }
}

/// Maps the `RawRecord`s of one source partition from `number` on, up to the first one that is left to Python.
/// Returns the number of that one, and the events by input partition.
///
/// A record below `next_offset`, or one that was stored before `waited_before` (ms), is left to Python.
/// `clock` is that time, and whether events get the field `stored`, as in `workers/ingest/stamp_arrival_time.py`.
#[pyfunction]
pub fn map_records<'py>(
    kernel: Kernel,
    records: Bound<'py, PyList>,
    mut number: usize,
    mut next_offset: i64,
    clock: (i64, bool),
    partitions: u64,
    by_root: bool,
) -> PyResult<(usize, Vec<(u64, Group<'py>)>)> {
    let (py, mut groups) = (records.py(), IndexMap::<u64, Group>::new());
    let (waited_before, stamps) = clock;
    let history_header = (HISTORY_HEADER, PyBytes::new(py, b"true")).into_pyobject(py)?;
    while number < records.len() {
        let raw = records.get_item(number)?;
        let record = raw.getattr(intern!(py, "record"))?;
        let offset: i64 = record.getattr(intern!(py, "offset"))?.extract()?;
        let stored: i64 = record.getattr(intern!(py, "timestamp"))?.extract()?;
        let headers = record.getattr(intern!(py, "headers"))?;
        let is_import = headers.len()? == 1 && headers.get_item(0)?.eq(&history_header)?;
        let is_special = offset < next_offset
            || (1..waited_before).contains(&stored)
            || (!is_import && headers.is_truthy()?)
            || raw.getattr(intern!(py, "is_unreadable"))?.is_truthy()?;
        let value = record.getattr(intern!(py, "value"))?;
        let value = value.cast::<PyBytes>().ok().filter(|_| !is_special);
        let stamp =
            (stamps && (1..9_000_000_000_000).contains(&stored)).then(|| stored * 1_000_000 + offset % 1_000_000);
        let mapped = value.and_then(|value| kernel.map(value.as_bytes(), by_root, stamp, is_import));
        let Some((hash, encoded)) = mapped else { break };
        let group = groups.entry(hash % partitions).or_default();
        group.0.push(number);
        group.1.push((offset, 0));
        group.2.push(PyBytes::new(py, encoded.as_bytes()));
        (number, next_offset) = (number + 1, offset + 1);
    }
    Ok((number, groups.into_iter().collect()))
}
