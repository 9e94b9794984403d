//! The optional accelerator of Finality.
//!
//! Every function here has a counterpart in Python, which is the reference. On unusual input, a function changes
//! nothing and falls back to Python. Throughout this crate, `None` signals that fallback.

mod borg;
mod chain;
mod contents;
mod contracts;
mod description;
mod entries;
mod event;
mod ingest;
mod job;
mod jobs;
mod json;
mod limits;
mod parts;
mod rules;
mod shake;
mod shape;
mod store;
mod written;

use pyo3::prelude::*;

/// Python uses this module only if it expects the same number. Raise it whenever a rule or a signature changes.
const INTERFACE: u32 = 6;

#[pymodule]
fn finality_fast(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add("INTERFACE", INTERFACE)?;
    module.add_class::<contents::Contents>()?;
    module.add_class::<parts::Parts>()?;
    module.add_class::<store::Store>()?;
    module.add_function(wrap_pyfunction!(chain::extend_chain, module)?)?;
    module.add_function(wrap_pyfunction!(chain::follow_rows, module)?)?;
    module.add_function(wrap_pyfunction!(ingest::map_records, module)?)?;
    module.add_function(wrap_pyfunction!(shake::sum_items, module)?)
}
