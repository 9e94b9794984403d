//! Canonical events as programs usually write them, with RFC 3339 or Unix times and with numbers for metrics.
//! This is a subset of what `sources/canonical_parsing/` reads.

use crate::event::{Event, MAX_METRICS, read_pairs};
use crate::json::{NO_TIME, Reader, decimal};

/// The precision of a time, by the number of digits after the seconds.
const PRECISIONS: [&str; 10] = ["s", "ms", "ms", "ms", "us", "us", "us", "ns", "ns", "ns"];

pub fn read(value: &[u8]) -> Option<Event<'_>> {
    let mut precision = "";
    let mut event = Event::read_with(value, |event, name, reader| {
        let (field, number) = match name {
            "at" => (&mut event.at, 0),
            "created" => (&mut event.created, 2),
            "end" => (&mut event.end, 3),
            "slot" => (&mut event.slot, 18),
            "start" => (&mut event.start, 20),
            "metrics" => {
                event.metrics = read_pairs(reader, MAX_METRICS, metric)?;
                return Some(8);
            }
            "precision" => return None,
            "revision" => return event.read_field(name, reader).filter(|_| event.revision != NO_TIME),
            "revision_epoch" => return event.read_field(name, reader).filter(|_| event.revision_epoch != NO_TIME),
            _ => return event.read_field(name, reader),
        };
        let found = time(reader)?;
        *field = found.0;
        precision = if number == 0 { found.1 } else { precision };
        Some(number)
    })?;
    event.precision = precision;
    (event.reason.is_empty() || event.reason.split('_').all(|word| !word.is_empty())).then_some(event)
}

/// A number whose text Python keeps. It reads a bare fraction as a float, which is exact up to 15 digits.
fn metric<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    let is_quoted = reader.is_at_text();
    let text = if is_quoted { reader.text()? } else { reader.bare_number()? };
    let whole = text.strip_prefix('-').unwrap_or(text).split('.').next()?;
    let is_kept =
        is_quoted || if text.contains('.') { text.len() <= 16 && !text.ends_with('0') } else { text.len() <= 18 };
    (is_kept && text != "-0" && (whole == "0" || !whole.starts_with('0'))).then_some(text)
}

/// Nanoseconds since 1970, and their precision.
fn time(reader: &mut Reader) -> Option<(i64, &'static str)> {
    if reader.is_at_text() {
        return rfc_3339(reader.text()?);
    }
    let text = reader.bare_number()?;
    let finer = [10, 13, 16, 19].contains(&text.len()).then(|| text.len() - 10)?;
    let count = i64::try_from(decimal(text)?).ok().filter(|&count| count > 0)?;
    Some((count.checked_mul(10i64.pow(9 - finer as u32))?, PRECISIONS[finer]))
}

fn digits(text: &str) -> Option<i64> {
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

/// Only the years 1971 to 2199, without leap seconds, and with `Z` or a full offset.
pub fn rfc_3339(text: &str) -> Option<(i64, &'static str)> {
    let part = |from: usize, to: usize, most: i64| digits(text.get(from..to)?).filter(|&found| found <= most);
    let has = |at: usize, byte: u8| text.as_bytes().get(at) == Some(&byte);
    let (end, east) = match text.strip_suffix('Z') {
        Some(rest) => (rest.len(), 0),
        None => {
            let at = text.len().checked_sub(6).filter(|at| has(at + 3, b':') && (has(*at, b'+') || has(*at, b'-')))?;
            let shift = part(at + 1, at + 3, 23)? * 3_600 + part(at + 4, at + 6, 59)? * 60;
            (at, if has(at, b'+') { shift } else { -shift })
        }
    };
    let fraction = match text.get(19..end)? {
        "" => "",
        rest => rest.strip_prefix('.').filter(|rest| (1..=9).contains(&rest.len()))?,
    };
    let nanos = if fraction.is_empty() { 0 } else { digits(fraction)? * 10i64.pow(9 - fraction.len() as u32) };
    (has(4, b'-') && has(7, b'-') && has(10, b'T') && has(13, b':') && has(16, b':')).then_some(())?;
    let days = days_since_1970(part(0, 4, 2_199).filter(|&year| year > 1_970)?, part(5, 7, 12)?, part(8, 10, 31)?)?;
    let seconds = days * 86_400 + part(11, 13, 23)? * 3_600 + part(14, 16, 59)? * 60 + part(17, 19, 59)? - east;
    Some((seconds * 1_000_000_000 + nanos, PRECISIONS[fraction.len()]))
}

fn days_since_1970(year: i64, month: i64, day: i64) -> Option<i64> {
    let leap_days = |through: i64| through / 4 - through / 100 + through / 400;
    let lengths = [31, 28 + leap_days(year) - leap_days(year - 1), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let month = usize::try_from(month - 1).ok()?;
    let in_year = lengths[..month].iter().sum::<i64>() + day - 1;
    (1..=lengths[month]).contains(&day).then(|| (year - 1_970) * 365 + leap_days(year - 1) - leap_days(1_969) + in_year)
}
