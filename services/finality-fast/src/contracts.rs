//! Looks up contracts in Python and caches the results. Contract selection is not reimplemented here.

use crate::description::{NAME, SERIES};
use crate::event::Event;
use crate::job::Job;
use crate::json::Writer;
use crate::shape::Shape;
use pyo3::prelude::*;
use std::collections::HashMap;
use std::sync::Arc;

const MAX_KEPT: usize = 20_000;
type Known = Option<Arc<Shape>>;

/// Whether a tenant's selectors look at the name and at the series, and at which labels.
type Selectors = (bool, bool, Vec<String>);

/// `oracle`, in each method, is the `Shapes` of `core/jobs/accelerated/translate_contracts.py`.
#[derive(Default)]
pub struct Contracts {
    shapes: HashMap<String, Known>,
    selectors: HashMap<String, Selectors>,
    choices: HashMap<String, Known>,
    question: String,
}

fn tenant_of(key: &str) -> &str {
    &key[..key.bytes().position(|byte| byte == b'/').unwrap_or(key.len())]
}

fn remember(answers: &mut HashMap<String, Known>, question: &str, answer: Bound<PyAny>) -> PyResult<Known> {
    let shape = if answer.is_none() { None } else { Some(Arc::new(answer.extract()?)) };
    if answers.len() >= MAX_KEPT {
        answers.clear();
    }
    answers.insert(question.into(), shape.clone());
    Ok(shape)
}

impl Contracts {
    /// Clears the cached selections, because a command may have changed which contract a new job gets.
    pub fn forget_choices(&mut self) {
        self.selectors.clear();
        self.choices.clear();
    }

    /// The contract that a job has.
    pub fn pinned(&mut self, oracle: &Bound<PyAny>, key: &str, contract: (&str, &str)) -> PyResult<Known> {
        self.question.clear();
        self.question.raw(tenant_of(key)).raw("/").raw(contract.0).raw("/").raw(contract.1);
        match self.shapes.get(&self.question) {
            Some(known) => Ok(known.clone()),
            None => {
                let answer = oracle.call_method1("pinned", (tenant_of(key), contract.0, contract.1))?;
                remember(&mut self.shapes, &self.question, answer)
            }
        }
    }

    fn load_selectors(&mut self, oracle: &Bound<PyAny>, tenant: &str) -> PyResult<()> {
        if !self.selectors.contains_key(tenant) {
            if self.selectors.len() >= MAX_KEPT {
                self.selectors.clear();
            }
            self.selectors.insert(tenant.into(), oracle.call_method1("selectors", (tenant,))?.extract()?);
        }
        Ok(())
    }

    /// Whether an event changes a field of its job that a selector uses.
    pub fn may_select_again(&mut self, oracle: &Bound<PyAny>, job: &Job, event: &Event) -> PyResult<bool> {
        let known = &job.description;
        let gains_name = !event.name.is_empty() && known.text(NAME).is_empty();
        let gains_series = !event.series.is_empty() && known.text(SERIES).is_empty();
        let names = event.labels.iter().map(|label| label.0);
        let mut gained = names.filter(|name| known.labels.iter().all(|label| label.0 != *name)).peekable();
        if !(gains_name || gains_series || (job.contract.1.is_empty() && gained.peek().is_some())) {
            return Ok(false);
        }
        self.load_selectors(oracle, tenant_of(event.job))?;
        let (by_name, by_series, labels) = &self.selectors[tenant_of(event.job)];
        let gains_label = gained.any(|name| labels.iter().any(|label| label == name));
        Ok((gains_name && *by_name) || (gains_series && *by_series) || gains_label)
    }

    /// The contract that a new job gets. `value` holds the bytes of the event.
    pub fn chosen(&mut self, oracle: &Bound<PyAny>, event: &Event, value: &[u8]) -> PyResult<Known> {
        let tenant = tenant_of(event.job);
        self.load_selectors(oracle, tenant)?;
        let (by_name, by_series, labels) = &self.selectors[tenant];
        // A line feed cannot occur in an escaped text, so it separates the parts.
        self.question.clear();
        self.question.raw(event.job.rsplit_once('/').map_or("", |parts| parts.0)).raw("\n");
        self.question.raw(if *by_name { event.name } else { "" }).raw("\n");
        self.question.raw(if *by_series { event.series } else { "" });
        for (name, text) in event.labels.iter().filter(|label| labels.iter().any(|name| name == label.0)) {
            self.question.raw("\n").raw(name).raw("\n").raw(text);
        }
        match self.choices.get(&self.question) {
            Some(known) => Ok(known.clone()),
            None => remember(&mut self.choices, &self.question, oracle.call_method1("chosen", (value,))?),
        }
    }
}
