//! Parses and encodes events of the common form, a subset of what `core/event.py` accepts.

use crate::json::{NO_TIME, OBJECT, Reader, Writer, is_plain};

pub const MAX_BYTES: usize = 65_536;
pub const MAX_LABELS: usize = 32;
pub const MAX_METRICS: usize = 64;
const ENDED_RANK: i128 = 9;
const ENDED_PLACE: i128 = 1 << 69;
/// Python folds the endings with these reasons; see `core/jobs/doubtful_success.py`.
const DOUBTS: [&str; 2] = ["DETACHED", "NO_QUERY"];
const RERUN_LABEL: &str = "finality.dev/order";

/// An order key, as `core/jobs/job.py` defines it.
pub type Order = (i64, i64, i128);
/// Names with their values, sorted by name.
pub type Pairs<'a> = Vec<(&'a str, &'a str)>;

/// Texts are escaped. Times and revisions are `NO_TIME` if they are absent.
#[derive(Clone, Default)]
pub struct Event<'a> {
    pub at: i64,
    pub attempt: i64,
    pub created: i64,
    pub end: i64,
    pub ends_children: bool,
    pub history: bool,
    pub job: &'a str,
    pub labels: Pairs<'a>,
    pub max_attempts: i64,
    pub message: &'a str,
    pub metrics: Pairs<'a>,
    pub name: &'a str,
    pub parent: &'a str,
    pub phase: &'a str,
    pub precision: &'a str,
    pub reason: &'a str,
    pub revision: i64,
    pub revision_epoch: i64,
    pub root: &'a str,
    pub series: &'a str,
    pub slot: i64,
    pub snapshot: bool,
    pub start: i64,
    pub stored: i64,
    pub url: &'a str,
    pub word: &'a str,
}

/// The rank of a phase. UNKNOWN is left to Python.
pub fn rank_of(phase: &str) -> Option<i128> {
    Some(match phase {
        "" => 0,
        "PENDING" => 2,
        "RUNNING" => 3,
        "PAUSED" => 4,
        "RETRYING" => 5,
        "CANCELLING" => 6,
        "SUCCEEDED" | "FAILED" | "CANCELLED" | "SKIPPED" | "INCONCLUSIVE" | "CONTINUED" => ENDED_RANK,
        _ => return None,
    })
}

pub fn has_ended(phase: &str) -> bool {
    rank_of(phase) == Some(ENDED_RANK)
}

pub fn first_known<const N: usize>(times: [i64; N]) -> Option<i64> {
    times.into_iter().find(|&time| time != NO_TIME)
}

pub fn is_key(key: &str) -> bool {
    let bytes = key.as_bytes();
    let slashes = bytes.iter().fold(0u16, |count, &byte| count.wrapping_add(u16::from(byte == b'/')));
    let has_two_slashes =
        bytes.iter().zip(bytes.iter().skip(1)).fold(false, |found, two| found | (two == (&b'/', &b'/')));
    key.len() <= 512
        && is_plain(key)
        && slashes == 4
        && !has_two_slashes
        && !key.starts_with('/')
        && !key.ends_with('/')
}

pub fn is_plain_name(name: &str) -> bool {
    (1..=128).contains(&name.len()) && is_plain(name)
}

pub fn is_link(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).unwrap_or_default();
    is_plain(url) && !url.contains(' ') && !rest.is_empty() && !rest.starts_with(['/', '?', '#'])
}

fn is_metric(value: &str) -> bool {
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    value.len() <= 40 && value.strip_prefix('-').unwrap_or(value).splitn(2, '.').all(digits)
}

pub fn read_pairs<'a>(
    reader: &mut Reader<'a>,
    most: usize,
    value: impl Fn(&mut Reader<'a>) -> Option<&'a str>,
) -> Option<Pairs<'a>> {
    let mut pairs = Pairs::new();
    reader.each(OBJECT, |reader| {
        pairs.push((reader.text().filter(|name| is_plain_name(name))?, value(reader.expect(":")?)?));
        (pairs.len() <= most).then_some(())
    })?;
    pairs.sort_unstable();
    pairs.windows(2).all(|two| two[0].0 != two[1].0).then_some(pairs)
}

impl<'a> Event<'a> {
    pub fn empty() -> Self {
        let none = NO_TIME;
        let (at, created, end, revision, revision_epoch, slot, start) = (none, none, none, none, none, none, none);
        Self { at, created, end, revision, revision_epoch, slot, start, stored: none, ..Self::default() }
    }

    pub fn read(value: &'a [u8]) -> Option<Self> {
        Self::read_with(value, Self::read_field)
    }

    /// `read` reads one field, as `read_field` does.
    #[inline(always)]
    pub fn read_with(
        value: &'a [u8],
        mut read: impl FnMut(&mut Self, &str, &mut Reader<'a>) -> Option<u8>,
    ) -> Option<Self> {
        let mut reader = Reader::new(std::str::from_utf8(value).ok().filter(|text| text.len() <= MAX_BYTES)?);
        let (mut event, mut seen) = (Self::empty(), 0u32);
        reader.each(OBJECT, |reader| {
            let name = reader.text()?;
            let field = 1 << read(&mut event, name, reader.expect(":")?)?;
            (seen & field == 0).then(|| seen |= field)
        })?;
        (reader.is_at_end() && event.is_usual()).then_some(event)
    }

    /// Returns a number for the field, by which a repeated one is recognised.
    pub fn read_field(&mut self, name: &str, reader: &mut Reader<'a>) -> Option<u8> {
        fn set<T>(field: &mut T, value: Option<T>, number: u8) -> Option<u8> {
            *field = value?;
            Some(number)
        }
        match name {
            "at" => set(&mut self.at, reader.time(), 0),
            "attempt" => set(&mut self.attempt, reader.integer(), 1),
            "created" => set(&mut self.created, reader.time(), 2),
            "end" => set(&mut self.end, reader.time(), 3),
            "job" => set(&mut self.job, reader.text(), 4),
            "labels" => set(&mut self.labels, read_pairs(reader, MAX_LABELS, Reader::text), 5),
            "max_attempts" => set(&mut self.max_attempts, reader.integer(), 6),
            "message" => set(&mut self.message, reader.text(), 7),
            "metrics" => set(&mut self.metrics, read_pairs(reader, MAX_METRICS, Reader::text), 8),
            "name" => set(&mut self.name, reader.text(), 9),
            "parent" => set(&mut self.parent, reader.text(), 10),
            "phase" => set(&mut self.phase, reader.text(), 11),
            "precision" => set(&mut self.precision, reader.text(), 12),
            "reason" => set(&mut self.reason, reader.text(), 13),
            "revision" => set(&mut self.revision, reader.time(), 14),
            "revision_epoch" => set(&mut self.revision_epoch, reader.time(), 15),
            "root" => set(&mut self.root, reader.text(), 16),
            "series" => set(&mut self.series, reader.text(), 17),
            "slot" => set(&mut self.slot, reader.time(), 18),
            "snapshot" => set(&mut self.snapshot, reader.expect("true").map(|_| true), 19),
            "start" => set(&mut self.start, reader.time(), 20),
            "url" => set(&mut self.url, reader.text(), 21),
            "word" => set(&mut self.word, reader.text(), 22),
            "stored" => set(&mut self.stored, reader.time().filter(|&time| time > 0), 23),
            "history" => set(&mut self.history, reader.expect("true").map(|_| true), 24),
            "ends_children" => set(&mut self.ends_children, reader.expect("true").map(|_| true), 25),
            _ => None,
        }
    }

    /// Lengths are compared in escaped bytes, which are at least as many as the characters.
    pub fn is_usual(&self) -> bool {
        let is_code = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
        is_key(self.job)
            && [self.parent, self.root].iter().all(|key| key.is_empty() || is_key(key))
            && rank_of(self.phase).is_some()
            && [self.attempt, self.max_attempts].iter().all(|number| (0..=1_000_000).contains(number))
            && (self.revision_epoch == NO_TIME || (0..10i64.pow(15)).contains(&self.revision_epoch))
            && self.reason.len() <= 64
            && !DOUBTS.contains(&self.reason)
            && self.reason.bytes().all(is_code)
            && [self.name, self.series, self.word].iter().all(|text| text.len() <= 256)
            && [self.message, self.url].iter().all(|text| text.len() <= 1_024)
            && self.labels.iter().all(|(name, value)| *name != RERUN_LABEL && value.len() <= 256)
            && self.metrics.iter().all(|(_, value)| is_metric(value))
    }

    /// The order key.
    pub fn order(&self) -> Option<Order> {
        if self.revision != NO_TIME {
            return Some((1, self.revision_epoch.max(0), self.revision.into()));
        }
        let tier = if has_ended(self.phase) { ENDED_PLACE } else { 0 };
        Some((0, self.attempt, i128::from(self.at) * 16 + rank_of(self.phase)? + tier))
    }

    /// The time that is compared with a source's horizon.
    pub fn date(&self) -> Option<i64> {
        first_known([self.at, self.end, self.start, self.created])
    }

    /// Whether its label `trigger` allows the run to have a slot.
    pub fn may_be_scheduled(&self) -> bool {
        !self.labels.iter().any(|label| matches!(*label, ("trigger", "manual" | "backfill")))
    }

    /// The bytes of `encode_event`, for an event without `ends_children`.
    pub fn write(&self) -> String {
        let mut out = String::with_capacity(256);
        out.time_if_known("at", self.at).integer_if_set("attempt", self.attempt);
        out.time_if_known("created", self.created).time_if_known("end", self.end);
        out.raw(if self.history { ",\"history\":true" } else { "" }).member("job").text(self.job);
        out.object_if_any("labels", self.labels.iter().copied()).integer_if_set("max_attempts", self.max_attempts);
        out.text_if_known("message", self.message).object_if_any("metrics", self.metrics.iter().copied());
        out.text_if_known("name", self.name).text_if_known("parent", self.parent).text_if_known("phase", self.phase);
        out.text_if_known("precision", self.precision).text_if_known("reason", self.reason);
        out.time_if_known("revision", self.revision).time_if_known("revision_epoch", self.revision_epoch);
        out.text_if_known("root", self.root).text_if_known("series", self.series).time_if_known("slot", self.slot);
        out.raw(if self.snapshot { ",\"snapshot\":true" } else { "" }).time_if_known("start", self.start);
        out.time_if_known("stored", self.stored)
            .text_if_known("url", self.url)
            .text_if_known("word", self.word)
            .raw("}");
        out.replace_range(..1, "{");
        out
    }
}
