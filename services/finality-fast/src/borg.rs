//! Maps rows of the Google Borg trace in their original format, as `sources/google_borg.py` does.

use crate::event::{Event, rank_of};
use crate::json::{NO_TIME, decimal, is_plain};

/// The source status, the phase and the reason of each code.
const CODES: [(&str, &str, &str); 9] = [
    ("SUBMIT", "PENDING", ""),
    ("SCHEDULE", "RUNNING", ""),
    ("EVICT", "FAILED", "EVICTED"),
    ("FAIL", "FAILED", "ERROR"),
    ("FINISH", "SUCCEEDED", ""),
    ("KILL", "CANCELLED", ""),
    ("LOST", "INCONCLUSIVE", "LOST"),
    ("UPDATE_PENDING", "", ""),
    ("UPDATE_RUNNING", "", ""),
];

fn digits(cell: &str) -> Option<&str> {
    (cell.len() <= 20 && decimal(cell)? >= 0).then_some(cell)
}

/// Calls `take` with the event of a row. `prefixes`: how the keys of jobs and of tasks begin.
pub fn map<T>(value: &[u8], prefixes: &(String, String), take: impl FnOnce(&Event) -> Option<T>) -> Option<T> {
    let row = std::str::from_utf8(value).ok()?.trim_end_matches(['\r', '\n']);
    let cells: Vec<&str> = row.split(',').collect();
    if value.len() > 4_096 || !is_plain(row) || cells.iter().any(|cell| cell.len() > 256) {
        return None;
    }
    let (time, ident, index, node, code, user, class, name, series) = match cells[..] {
        [time, "", ident, code, class] => (time, ident, None, "", code, "", class, "", ""),
        [time, "", ident, code, user, class, name, series] => (time, ident, None, "", code, user, class, name, series),
        [time, "", ident, index, node, code, user, class, _, _, _, _, _] => {
            (time, ident, Some(index), node, code, user, class, "", "")
        }
        _ => return None,
    };
    let own = [&prefixes.0, digits(ident)?].concat();
    let (job, parent) = match index {
        Some(index) => ([&prefixes.1, ident, "-", digits(index)?].concat(), own),
        None => (own, String::new()),
    };
    let (word, phase, reason) = *CODES.get(usize::try_from(decimal(code)?).ok()?)?;
    let micros = i64::try_from(decimal(digits(time)?)?).ok()?;
    let at = if micros == 0 { NO_TIME } else { micros.checked_mul(1_000)? };
    let labels = [("class", digits(class)?), ("node", node), ("user", user)];
    take(&Event {
        at,
        created: if code == "0" { at } else { NO_TIME },
        job: &job,
        labels: labels.into_iter().filter(|label| !label.1.is_empty()).collect(),
        name,
        parent: &parent,
        phase,
        precision: if at == NO_TIME { "none" } else { "us" },
        reason,
        revision: if phase.is_empty() { NO_TIME } else { micros * 16 + rank_of(phase)? as i64 },
        root: &parent,
        series,
        start: if code == "1" { at } else { NO_TIME },
        word,
        ..Event::empty()
    })
}
