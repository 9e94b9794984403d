//! The events that wait for an input partition's next pack, as `PendingPack` in `workers/ingest/pending_pack.py`.

use pyo3::prelude::*;
use pyo3::types::PyBytes;

type Place = (i64, u32);
type Bytes<'py> = Bound<'py, PyBytes>;

/// Consecutive events with the same arrival time and sender.
struct Arrivals {
    count: usize,
    at: i64,
    sender: Vec<u8>,
}

#[pyclass]
#[derive(Default)]
pub struct PendingPack {
    key: Vec<u8>,
    #[pyo3(get)]
    leader_epoch: i64,
    #[pyo3(get)]
    pub count: usize,
    #[pyo3(get)]
    pub size: usize,
    #[pyo3(get)]
    first: Place,
    #[pyo3(get)]
    last: Place,
    value: Vec<u8>,
    steps: Vec<u8>,
    /// The number of each event that has a trace, with that trace.
    traces: Vec<(usize, Vec<u8>)>,
    arrivals: Vec<Arrivals>,
}

impl PendingPack {
    fn push_step(&mut self, (offset, ordinal): Place) {
        let mut digits = itoa::Buffer::new();
        if !self.steps.is_empty() {
            self.steps.push(b' ');
        }
        self.steps.extend_from_slice(digits.format(offset - self.last.0).as_bytes());
        if ordinal != 0 {
            self.steps.push(b'.');
            self.steps.extend_from_slice(digits.format(ordinal).as_bytes());
        }
    }

    fn joined_traces(&self) -> Vec<u8> {
        let mut traces = vec![b"-".as_slice(); self.count];
        for (number, trace) in &self.traces {
            traces[*number] = trace;
        }
        traces.join(&b' ')
    }

    fn joined_arrivals(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        let mut digits = itoa::Buffer::new();
        for Arrivals { count, at, sender } in &self.arrivals {
            for number in [*count as i64, *at.max(&0)] {
                lines.extend_from_slice(digits.format(number).as_bytes());
                lines.push(b' ');
            }
            lines.extend_from_slice(sender);
            lines.push(b'\n');
        }
        lines.pop();
        lines
    }
}

#[pymethods]
impl PendingPack {
    #[new]
    pub fn new(key: &[u8], leader_epoch: i64) -> Self {
        Self { key: key.into(), leader_epoch, ..Self::default() }
    }

    #[getter]
    fn key(&self) -> &[u8] {
        &self.key
    }

    pub fn add(&mut self, place: Place, value: &[u8], trace: &[u8], arrival: Option<(i64, Bytes)>) {
        if !trace.is_empty() {
            self.traces.push((self.count, trace.into()));
        }
        if self.count == 0 {
            self.first = place;
        } else {
            self.value.push(b'\n');
            self.push_step(place);
        }
        self.value.extend_from_slice(value);
        self.last = place;
        self.count += 1;
        self.size += value.len();
        match (self.arrivals.last_mut(), arrival) {
            (Some(last), Some((at, sender))) if last.at == at && last.sender == sender.as_bytes() => last.count += 1,
            (_, Some((at, sender))) => self.arrivals.push(Arrivals { count: 1, at, sender: sender.as_bytes().into() }),
            (_, None) => {}
        }
    }

    fn contents<'py>(&self, py: Python<'py>) -> (Bytes<'py>, Vec<(&'static str, Bytes<'py>)>) {
        let mut headers = Vec::new();
        if self.count > 1 {
            headers.push(("fn-steps", PyBytes::new(py, &self.steps)));
        }
        if !self.traces.is_empty() {
            let name = if self.count > 1 { "fn-traces" } else { "traceparent" };
            headers.push((name, PyBytes::new(py, &self.joined_traces())));
        }
        if !self.arrivals.is_empty() {
            headers.push(("fn-arrivals", PyBytes::new(py, &self.joined_arrivals())));
        }
        (PyBytes::new(py, &self.value), headers)
    }
}
