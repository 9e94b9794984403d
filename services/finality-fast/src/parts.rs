//! Checks a whole JSON object and decodes only its wanted members, for `PartReader` in `sources/reading/payload.py`.
//!
//! It reads only documents that Python accepts. Python gives the reason for every rejection.

use crate::json::plain_length;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyList, PyString};

/// Up to this many names, comparing all pairs is quicker than sorting.
const FEW_NAMES: usize = 24;

/// The members to decode from an object. A member without a nested `Wanted` is decoded completely.
struct Wanted {
    members: Vec<(String, Py<PyString>, Option<Wanted>)>,
    keeps_names: bool,
}

impl Wanted {
    fn of(given: &Bound<'_, PyDict>) -> PyResult<Self> {
        let mut members = Vec::new();
        for (name, inner) in given {
            let name: String = name.extract()?;
            let inner = inner.extract::<Option<Bound<PyDict>>>()?.as_ref().map(Self::of).transpose()?;
            let key = PyString::intern(given.py(), &name).unbind();
            members.push((name, key, inner));
        }
        Ok(Self { members, keeps_names: given.contains("*")? })
    }
}

#[pyclass(frozen)]
pub struct Parts {
    wanted: Wanted,
    most_levels: usize,
}

#[pymethods]
impl Parts {
    #[new]
    fn new(wanted: &Bound<'_, PyDict>, most_levels: usize) -> PyResult<Self> {
        Ok(Self { wanted: Wanted::of(wanted)?, most_levels })
    }

    fn read<'py>(&self, py: Python<'py>, value: &[u8]) -> Option<Bound<'py, PyAny>> {
        let source = std::str::from_utf8(value).ok()?;
        let mut walk = Walk { source, at: 0, levels_left: self.most_levels, names: Vec::with_capacity(64) };
        (walk.peek()? == b'{').then_some(())?;
        walk.value(py, Some(&self.wanted)).filter(|_| walk.peek().is_none())
    }
}

struct Walk<'a> {
    source: &'a str,
    at: usize,
    levels_left: usize,
    /// The names that the open objects have had so far.
    names: Vec<&'a str>,
}

impl<'a> Walk<'a> {
    #[inline(always)]
    fn rest(&self) -> &'a [u8] {
        &self.source.as_bytes()[self.at..]
    }

    #[inline(always)]
    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.source.as_bytes().get(self.at)? {
                b' ' | b'\t' | b'\r' | b'\n' => self.at += 1,
                byte => return Some(byte),
            }
        }
    }

    #[inline(always)]
    fn take(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.at += 1)
    }

    fn word(&mut self, word: &[u8]) -> Option<()> {
        self.rest().starts_with(word).then(|| self.at += word.len())
    }

    /// A string as it is written, and whether it has escapes.
    #[inline(always)]
    fn text(&mut self) -> Option<(&'a str, bool)> {
        self.take(b'"')?;
        let (start, mut has_escapes) = (self.at, false);
        loop {
            self.at += plain_length(self.rest());
            self.at += match self.rest() {
                [b'"', ..] => break,
                [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                [b'\\', b'u', digits @ ..] if digits.get(..4)?.iter().all(u8::is_ascii_hexdigit) => 6,
                _ => return None,
            };
            has_escapes = true;
        }
        self.at += 1;
        Some((&self.source[start..self.at - 1], has_escapes))
    }

    fn digits(&mut self) -> Option<()> {
        let count = self.rest().iter().take_while(|byte| byte.is_ascii_digit()).count();
        (count > 0).then(|| self.at += count)
    }

    fn number(&mut self) -> Option<&'a str> {
        let start = self.at;
        self.word(b"-");
        self.word(b"0").or_else(|| self.digits())?;
        if self.word(b".").is_some() {
            self.digits()?;
        }
        if self.word(b"e").or_else(|| self.word(b"E")).is_some() {
            self.word(b"+").or_else(|| self.word(b"-"));
            self.digits()?;
        }
        Some(&self.source[start..self.at])
    }

    /// Calls `each` at every item of the list or object that begins here.
    #[inline(always)]
    fn items(&mut self, end: u8, mut each: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.levels_left = self.levels_left.checked_sub(1)?;
        self.at += 1;
        if self.peek()? != end {
            loop {
                each(self)?;
                if self.take(b',').is_none() {
                    break;
                }
            }
        }
        self.levels_left += 1;
        self.take(end)
    }

    /// Calls `each` at the value of every member. A name with an escape could be another spelling of an earlier one.
    #[inline(always)]
    fn members(&mut self, mut each: impl FnMut(&mut Self, &'a str) -> Option<()>) -> Option<()> {
        let outer = self.names.len();
        self.items(b'}', |walk| {
            let (name, false) = walk.text()? else { return None };
            walk.names.push(name);
            walk.take(b':')?;
            each(walk, name)
        })?;
        are_distinct(&mut self.names[outer..]).then(|| self.names.truncate(outer))
    }

    /// Checks a value without decoding it.
    #[inline(always)]
    fn pass(&mut self) -> Option<()> {
        match self.peek()? {
            b'"' => self.text().map(drop),
            first => self.pass_other(first),
        }
    }

    fn pass_other(&mut self, first: u8) -> Option<()> {
        match first {
            b'{' => self.members(|walk, _| walk.pass()),
            b'[' => self.items(b']', Self::pass),
            b't' => self.word(b"true"),
            b'f' => self.word(b"false"),
            b'n' => self.word(b"null"),
            _ => self.number().map(drop),
        }
    }

    /// Decodes a value. Fractions and very large numbers are left to Python.
    fn value<'py>(&mut self, py: Python<'py>, wanted: Option<&Wanted>) -> Option<Bound<'py, PyAny>> {
        match self.peek()? {
            b'"' => match self.text()? {
                (text, false) => Some(PyString::new(py, text).into_any()),
                (text, true) => Some(PyString::new(py, &unescaped(text)?).into_any()),
            },
            b'{' => self.object(py, wanted).map(Bound::into_any),
            b'[' => {
                let list = PyList::empty(py);
                self.items(b']', |walk| list.append(walk.value(py, wanted)?).ok())?;
                Some(list.into_any())
            }
            b'n' => self.word(b"null").map(|()| py.None().into_bound(py)),
            first @ (b't' | b'f') => self.pass().map(|()| PyBool::new(py, first == b't').to_owned().into_any()),
            _ => {
                let number: i64 = self.number().filter(|&text| text != "-0")?.parse().ok()?;
                number.into_pyobject(py).ok().map(Bound::into_any)
            }
        }
    }

    fn object<'py>(&mut self, py: Python<'py>, wanted: Option<&Wanted>) -> Option<Bound<'py, PyDict>> {
        let (found, mut left_out) = (PyDict::new(py), None);
        self.members(|walk, name| {
            let Some(wanted) = wanted else { return found.set_item(name, walk.value(py, None)?).ok() };
            if let Some((_, key, inner)) = wanted.members.iter().find(|member| member.0 == name) {
                return found.set_item(key, walk.value(py, inner.as_ref())?).ok();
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
}

fn are_distinct(names: &mut [&str]) -> bool {
    if names.len() <= FEW_NAMES {
        return (1..names.len()).all(|place| !names[..place].contains(&names[place]));
    }
    names.sort_unstable_by_key(|&name| (name.len(), name));
    names.windows(2).all(|pair| pair[0] != pair[1])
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
