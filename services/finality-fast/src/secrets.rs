//! Asks Python whether events contain secrets, and remembers the texts that have none.

use crate::event::Event;
use pyo3::prelude::*;
use std::cell::RefCell;
use std::collections::HashSet;

pub struct SecretCheck<'py> {
    has_no_secret: Bound<'py, PyAny>,
    clean: RefCell<HashSet<String>>,
}

impl<'py> SecretCheck<'py> {
    pub fn of(has_no_secret: &Bound<'py, PyAny>) -> PyResult<Self> {
        Ok(Self { has_no_secret: has_no_secret.clone(), clean: RefCell::default() })
    }

    pub fn passes(&self, event: &Event) -> bool {
        let labels = event.labels.iter().map(|label| label.1);
        let texts = [event.message, event.url, event.word].into_iter().chain(labels).collect::<Vec<_>>().join("\n");
        if self.clean.borrow().contains(&texts) {
            return true;
        }
        let answer = self.has_no_secret.call1((event.write().as_bytes(),));
        let is_clean = answer.and_then(|answer| answer.is_truthy()).unwrap_or(false);
        if is_clean {
            self.clean.borrow_mut().insert(texts);
        }
        is_clean
    }
}
