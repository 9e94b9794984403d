//! The wanted members of a JSON document, as `PartReader` returns them, but without Python objects.

use crate::walk::{Walk, Wanted};
use pyo3::prelude::*;
use pyo3::types::PyDict;

pub enum Value<'a> {
    Object(Vec<(&'a str, Value<'a>)>),
    List(Vec<Value<'a>>),
    /// A text as it is written, and whether it has escapes.
    Text(&'a str, bool),
    Number(&'a str),
    /// True, false, null, or a member that is missing or not wanted.
    Other,
}

impl<'a> Value<'a> {
    pub fn read(walk: &mut Walk<'a>, wanted: Option<&Wanted>) -> Option<Self> {
        match walk.peek()? {
            b'"' => walk.text().map(|(text, has_escapes)| Self::Text(text, has_escapes)),
            b'{' => Self::read_object(walk, wanted),
            b'[' => {
                let mut items = Vec::new();
                walk.items(b']', |walk| Self::read(walk, wanted).map(|item| items.push(item)))?;
                Some(Self::List(items))
            }
            b't' | b'f' | b'n' => walk.pass().map(|()| Self::Other),
            _ => walk.number().map(Self::Number),
        }
    }

    fn read_object(walk: &mut Walk<'a>, wanted: Option<&Wanted>) -> Option<Self> {
        let mut members = Vec::new();
        walk.members(|walk, name| {
            match wanted.map_or(Some(None), |wanted| wanted.member(name).map(|member| member.inner.as_ref())) {
                Some(inner) => members.push((name, Self::read(walk, inner)?)),
                None => {
                    walk.pass()?;
                    if members.is_empty() || wanted.is_some_and(|wanted| wanted.keeps_names) {
                        members.push((name, Self::Other));
                    }
                }
            }
            Some(())
        })?;
        Some(Self::Object(members))
    }

    /// The members of an object. Any other value has none.
    pub fn members(&self) -> &[(&'a str, Self)] {
        match self {
            Self::Object(members) => members,
            _ => &[],
        }
    }

    /// The items of a list. Any other value has none.
    pub fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            _ => &[],
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.members().iter().any(|member| member.0 == name)
    }

    pub fn at(&self, path: &[&str]) -> &Self {
        path.iter().fold(self, |value, name| {
            value.members().iter().find(|member| member.0 == *name).map_or(&Self::Other, |member| &member.1)
        })
    }

    /// As `text_at` in Python. A text with escapes is left to Python.
    pub fn text_at(&self, path: &[&str]) -> Option<&'a str> {
        match *self.at(path) {
            Self::Text(text, has_escapes) => (!has_escapes).then_some(text),
            _ => Some(""),
        }
    }

    /// A dictionary with an object's texts and inner objects, for a Python function that reads nothing else.
    pub fn to_python<'py>(&self, py: Python<'py>) -> Option<Bound<'py, PyDict>> {
        let dictionary = PyDict::new(py);
        for (name, value) in self.members() {
            match value {
                Self::Object(_) => dictionary.set_item(name, value.to_python(py)?).ok()?,
                Self::Text(..) => dictionary.set_item(name, value.text_at(&[])?).ok()?,
                _ => {}
            }
        }
        Some(dictionary)
    }

    /// As `count_of` in Python, which gives -1 for no count. Texts and fractions are left to Python.
    pub fn count_at(&self, path: &[&str], most: i64) -> Option<i64> {
        match *self.at(path) {
            Self::Number("-0") | Self::Text(..) => None,
            Self::Number(text) => text.parse().ok().map(|count| if (0..=most).contains(&count) { count } else { -1 }),
            _ => Some(-1),
        }
    }
}
