//! Walks through any JSON document and checks it, as `json_value` in `sources/reading/payload.py` does.
//!
//! It reads only documents that Python accepts. Python gives the reason for every rejection.

use crate::json::plain_length;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

/// Up to this many names, comparing all pairs is quicker than sorting.
const FEW_NAMES: usize = 24;

/// The members to decode from an object.
pub struct Wanted {
    members: Vec<Member>,
    pub keeps_names: bool,
}

/// A member without `inner` is decoded completely.
pub struct Member {
    name: String,
    pub key: Py<PyString>,
    pub inner: Option<Wanted>,
}

impl Wanted {
    pub fn of(given: &Bound<'_, PyDict>) -> PyResult<Self> {
        let mut members = Vec::new();
        for (name, inner) in given {
            let name: String = name.extract()?;
            let inner = inner.extract::<Option<Bound<PyDict>>>()?.as_ref().map(Self::of).transpose()?;
            let key = PyString::intern(given.py(), &name).unbind();
            members.push(Member { name, key, inner });
        }
        Ok(Self { members, keeps_names: given.contains("*")? })
    }

    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }
}

pub struct Walk<'a> {
    source: &'a str,
    at: usize,
    levels_left: usize,
    /// The names that the open objects have had so far.
    names: Vec<&'a str>,
}

impl<'a> Walk<'a> {
    /// Lets `read` read a document that is one object.
    pub fn over<T>(value: &'a [u8], most_levels: usize, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let source = std::str::from_utf8(value).ok()?;
        let mut walk = Self { source, at: 0, levels_left: most_levels, names: Vec::with_capacity(64) };
        (walk.peek()? == b'{').then_some(())?;
        read(&mut walk).filter(|_| walk.peek().is_none())
    }

    #[inline(always)]
    fn rest(&self) -> &'a [u8] {
        &self.source.as_bytes()[self.at..]
    }

    #[inline(always)]
    pub fn peek(&mut self) -> Option<u8> {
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

    pub fn word(&mut self, word: &[u8]) -> Option<()> {
        self.rest().starts_with(word).then(|| self.at += word.len())
    }

    /// A string as it is written, and whether it has escapes.
    #[inline(always)]
    pub fn text(&mut self) -> Option<(&'a str, bool)> {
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

    pub fn number(&mut self) -> Option<&'a str> {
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
    pub fn items(&mut self, end: u8, mut each: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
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
    pub fn members(&mut self, mut each: impl FnMut(&mut Self, &'a str) -> Option<()>) -> Option<()> {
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
    pub fn pass(&mut self) -> Option<()> {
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
}

fn are_distinct(names: &mut [&str]) -> bool {
    if names.len() <= FEW_NAMES {
        return (1..names.len()).all(|place| !names[..place].contains(&names[place]));
    }
    names.sort_unstable_by_key(|&name| (name.len(), name));
    names.windows(2).all(|pair| pair[0] != pair[1])
}
