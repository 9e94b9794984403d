//! Maps source records to events, and groups them by input partition, as `workers/ingest/map_batch.py` does.

use crate::event::{Event, MAX_BYTES, first_known, is_link};
use crate::json::NO_TIME;
use crate::openlineage::Lineage;
use crate::pending_pack::PendingPack;
use crate::secrets::SecretCheck;
use crate::{borg, written};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList};
use sha2::{Digest, Sha256};

const HISTORY_HEADER: &str = "fn-history";
const PROMPT_MS: i64 = 60_000;

/// The Rust counterpart of `Kernel` in `sources/event_rules.py`.
#[derive(FromPyObject)]
pub struct Kernel<'py> {
    /// How the keys of Borg's jobs and tasks begin. Without these and `lineage`, the source is `canonical`.
    borg_prefixes: Option<(String, String)>,
    lineage: Option<Lineage<'py>>,
    #[pyo3(from_py_with = SecretCheck::of)]
    has_no_secret: SecretCheck<'py>,
    keeps_messages: bool,
    /// A label with one of these names, or a name with this prefix, may mark a rerun.
    rerun_labels: Vec<String>,
    rerun_prefix: String,
}

/// Consecutive records of one source partition.
#[derive(FromPyObject)]
pub struct Batch<'py>(
    /// The `RawRecord`s.
    Bound<'py, PyList>,
    /// A record below this offset is left to Python.
    i64,
    /// So is one that was stored before this time, in ms.
    i64,
    /// Whether events get the field `stored`, as in `workers/ingest/stamp_arrival_time.py`.
    bool,
    /// What `Senders.known` returns: the time of reading or 0, the senders by offset, and the sender of other records.
    (i64, Bound<'py, PyDict>, Bound<'py, PyBytes>),
);

/// Where the events go.
#[derive(FromPyObject)]
pub struct Packing<'py>(
    /// The `PendingPack` of each input partition.
    Bound<'py, PyDict>,
    /// The number of input partitions.
    u64,
    /// Whether an event's root decides its partition.
    bool,
    /// A pack is full with this many events,
    usize,
    /// or with more than this many bytes.
    usize,
);

/// An encoded event, and the key that decides its partition.
struct Mapped {
    key: String,
    value: String,
}

fn is_spelled_plainly(key: &str) -> bool {
    // Without an early exit, the compiler tests many bytes at once.
    let is_kept = |byte| matches!(byte, b'\''..=b';' | b'@'..=b'Z' | b'a'..=b'z' | b'_' | b'~' | b'!' | b'$' | b'=');
    key.bytes().fold(true, |is_plain, byte| is_plain & is_kept(byte))
}

/// Whether all of an event's timestamps are unambiguously in nanoseconds.
fn has_nanoseconds(event: &Event) -> bool {
    let times = [event.at, event.start, event.end, event.created, event.slot];
    event.precision == "ns" || times.into_iter().all(|time| time == NO_TIME || time >= 10i64.pow(18))
}

impl Kernel<'_> {
    /// `is_import`: the record has the header that marks history.
    fn map(&self, value: &[u8], by_root: bool, stored: Option<i64>, is_import: bool) -> Option<Mapped> {
        let take = |event: &Event| {
            let is_marked = event.stored != NO_TIME
                || event.ends_children
                || (event.history && stored.is_none())
                || event.name.starts_with(&self.rerun_prefix)
                || event.labels.iter().any(|label| self.rerun_labels.iter().any(|name| name == label.0));
            let root = [event.root, event.parent].into_iter().find(|key| by_root && !key.is_empty());
            let date = first_known([event.end, event.start, event.at]).unwrap_or(NO_TIME);
            let is_open = event.end == NO_TIME;
            let date = if is_open && event.created != NO_TIME { date.min(event.created) } else { date };
            let history = event.history || is_import;
            let written = match stored.filter(|stored| history || date < stored - PROMPT_MS * 1_000_000) {
                Some(stored) => Event { history, stored, ..event.clone() }.write(),
                None => event.write(),
            };
            (!is_marked && written.len() <= MAX_BYTES)
                .then(|| Mapped { key: root.unwrap_or(event.job).into(), value: written })
        };
        if let Some(lineage) = &self.lineage {
            let stands =
                |event: &Event| (event.message.is_empty() || self.keeps_messages) && self.has_no_secret.passes(event);
            return lineage.map(value, |event| stands(event).then(|| take(event))?);
        }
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

/// An event with the offset, the leader epoch and the timestamp of its record.
struct Found {
    event: Mapped,
    offset: i64,
    leader_epoch: i64,
    stored: i64,
}

impl<'py> Batch<'py> {
    /// Maps the records from `number` on, up to the first one that is left to Python.
    fn map(&self, kernel: &Kernel, number: usize, by_root: bool) -> PyResult<Vec<Found>> {
        let &Self(ref records, mut next_offset, ref waited_before, ref stamps, _) = self;
        let py = records.py();
        let history_header = (HISTORY_HEADER, PyBytes::new(py, b"true")).into_pyobject(py)?;
        let mut found = Vec::new();
        for raw in records.iter().skip(number) {
            let record = raw.getattr(intern!(py, "record"))?;
            let offset: i64 = record.getattr(intern!(py, "offset"))?.extract()?;
            let stored: i64 = record.getattr(intern!(py, "timestamp"))?.extract()?;
            let leader_epoch = record.getattr(intern!(py, "leader_epoch"))?.extract()?;
            let headers = record.getattr(intern!(py, "headers"))?;
            let header_count = headers.len()?;
            let is_import = header_count == 1 && headers.get_item(0)?.eq(&history_header)?;
            let is_special = offset < next_offset
                || (1..*waited_before).contains(&stored)
                || (!is_import && header_count > 0)
                || raw.getattr(intern!(py, "is_unreadable"))?.is_truthy()?;
            let value = record.getattr(intern!(py, "value"))?;
            let value = value.cast::<PyBytes>().ok().filter(|_| !is_special);
            let stamp =
                (*stamps && (1..9_000_000_000_000).contains(&stored)).then(|| stored * 1_000_000 + offset % 1_000_000);
            let mapped = value.and_then(|value| kernel.map(value.as_bytes(), by_root, stamp, is_import));
            let Some(event) = mapped else { break };
            found.push(Found { event, offset, leader_epoch, stored });
            next_offset = offset + 1;
        }
        Ok(found)
    }

    fn arrival(&self, found: &Found) -> PyResult<Option<(i64, Bound<'py, PyBytes>)>> {
        let (read_ms, senders, topic) = &self.4;
        if topic.as_bytes().is_empty() {
            return Ok(None);
        }
        let signed = if senders.is_empty() { None } else { senders.get_item(found.offset)? };
        let sender = signed.map_or(Ok(topic.clone()), Bound::cast_into)?;
        let at = if *read_ms == 0 { found.stored } else { *read_ms };
        Ok(Some((at, sender)))
    }
}

/// Adds the events of the records from `number` on to their packs, up to the first record that is left to Python.
/// Returns the number of that record, and the packs that are full, each with its input partition.
#[pyfunction]
pub fn map_records<'py>(
    kernel: Kernel,
    batch: Batch,
    number: usize,
    packing: Packing<'py>,
) -> PyResult<(usize, Vec<(u64, Bound<'py, PendingPack>)>)> {
    let Packing(pending, partitions, by_root, most_events, most_bytes) = packing;
    let events = batch.map(&kernel, number, by_root)?;
    let mut full = Vec::new();
    for found in events.iter() {
        let hash = Sha256::digest(found.event.key.as_bytes());
        let target = u64::from_be_bytes(hash.as_chunks().0[0]) % partitions;
        let pack = match pending.get_item(target)? {
            Some(pack) => pack.cast_into::<PendingPack>()?,
            None => {
                let pack = Bound::new(pending.py(), PendingPack::new(found.event.key.as_bytes(), found.leader_epoch))?;
                pending.set_item(target, &pack)?;
                pack
            }
        };
        let mut held = pack.borrow_mut();
        held.add((found.offset, 0), found.event.value.as_bytes(), b"", batch.arrival(found)?);
        if held.count == most_events || held.size > most_bytes {
            pending.del_item(target)?;
            full.push((target, pack.clone()));
        }
    }
    Ok((number + events.len(), full))
}
