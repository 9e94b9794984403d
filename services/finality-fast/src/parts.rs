//! Checks a whole JSON object and decodes only its wanted members, for `PartReader` in `sources/reading/payload.py`.

use crate::tree::Value;
use crate::walk::{Member, Walk, Wanted};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyFloat, PyList, PyString};

/// A document of more than `most_bytes` is left to Python.
#[pyclass(frozen)]
pub struct Parts {
    wanted: Wanted,
    most_levels: usize,
    most_bytes: usize,
}

impl Parts {
    pub fn tree<'a>(&self, value: &'a [u8]) -> Option<Value<'a>> {
        (value.len() <= self.most_bytes).then_some(())?;
        Walk::over(value, self.most_levels, |walk| Value::read(walk, Some(&self.wanted)))
    }
}

#[pymethods]
impl Parts {
    #[new]
    fn new(wanted: &Bound<'_, PyDict>, most_levels: usize, most_bytes: usize) -> PyResult<Self> {
        Ok(Self { wanted: Wanted::of(wanted)?, most_levels, most_bytes })
    }

    fn read<'py>(&self, py: Python<'py>, value: &[u8]) -> Option<Bound<'py, PyAny>> {
        (value.len() <= self.most_bytes).then_some(())?;
        Walk::over(value, self.most_levels, |walk| decoded(walk, py, Some(&self.wanted)))
    }
}

/// Decodes a value. Exponents and very large numbers are left to Python.
fn decoded<'py>(walk: &mut Walk, py: Python<'py>, wanted: Option<&Wanted>) -> Option<Bound<'py, PyAny>> {
    match walk.peek()? {
        b'"' => match walk.text()? {
            (text, false) => Some(PyString::new(py, text).into_any()),
            (text, true) => Some(PyString::new(py, &unescaped(text)?).into_any()),
        },
        b'{' => decoded_object(walk, py, wanted).map(Bound::into_any),
        b'[' => {
            let list = PyList::empty(py);
            walk.items(b']', |walk| list.append(decoded(walk, py, wanted)?).ok())?;
            Some(list.into_any())
        }
        b'n' => walk.word(b"null").map(|()| py.None().into_bound(py)),
        first @ (b't' | b'f') => walk.pass().map(|()| PyBool::new(py, first == b't').to_owned().into_any()),
        _ => {
            let text = walk.number().filter(|&text| text != "-0" && text.len() <= 32 && !text.contains(['e', 'E']))?;
            if text.contains('.') {
                return Some(PyFloat::new(py, text.parse().ok()?).into_any());
            }
            text.parse::<i64>().ok()?.into_pyobject(py).ok().map(Bound::into_any)
        }
    }
}

fn decoded_object<'py>(walk: &mut Walk, py: Python<'py>, wanted: Option<&Wanted>) -> Option<Bound<'py, PyDict>> {
    let (found, mut left_out) = (PyDict::new(py), None);
    walk.members(|walk, name| {
        let Some(wanted) = wanted else { return found.set_item(name, decoded(walk, py, None)?).ok() };
        if let Some(Member { key, inner, .. }) = wanted.member(name) {
            return found.set_item(key, decoded(walk, py, inner.as_ref())?).ok();
        }
        if wanted.keeps_names {
            found.set_item(name, py.None()).ok()?;
        }
        left_out = Some(name);
        walk.pass()
    })?;
    if let Some(name) = left_out.filter(|_| found.is_empty()) {
        found.set_item(name, py.None()).ok()?;
    }
    Some(found)
}

/// The content of a string whose escapes are well formed. Half of a surrogate pair is left to Python.
fn unescaped(mut text: &str) -> Option<String> {
    let mut content = String::with_capacity(text.len());
    let unit = |digits: &str| u16::from_str_radix(digits.get(..4)?, 16).ok();
    while let Some((plain, escape)) = text.split_once('\\') {
        let letter = match escape.as_bytes()[0] {
            b'b' => '\x08',
            b'f' => '\x0c',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let next = escape[5..].strip_prefix("\\u").and_then(unit);
                char::decode_utf16([unit(&escape[1..])?].into_iter().chain(next)).next()?.ok()?
            }
            itself => itself.into(),
        };
        content.push_str(plain);
        content.push(letter);
        text = &escape[if escape.starts_with('u') { 6 * letter.len_utf16() - 1 } else { 1 }..];
    }
    Some(content + text)
}
