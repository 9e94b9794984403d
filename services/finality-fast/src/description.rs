//! A job's description, as in `core/jobs/describing/description.py`. Here each value has its own order key.

use crate::event::{Event, MAX_LABELS, Order, is_plain_name};
use crate::json::{LIST, NO_TIME, Reader, Writer, compare};
use std::cmp::Ordering;

pub const NAME: usize = 0;
pub const SERIES: usize = 1;
pub const PARENT: usize = 2;
pub const URL: usize = 3;

type Value<'a> = (Order, &'a str);

#[derive(Clone, Copy)]
pub struct Message<'a> {
    pub order: Order,
    pub text: &'a str,
    pub attempt: i64,
    pub at: i64,
}

#[derive(Default)]
pub struct Description<'a> {
    texts: [Option<Value<'a>>; 4],
    /// Sorted by name.
    pub labels: Vec<(&'a str, Value<'a>)>,
    pub slot: Option<i64>,
    pub message: Option<Message<'a>>,
}

pub fn read_order(reader: &mut Reader) -> Option<Order> {
    let order = (reader.expect("[")?.integer()?, reader.next()?.integer()?, reader.next()?.number()?);
    reader.expect("]").map(|_| order)
}

pub fn write_order(out: &mut String, order: Order) -> &mut String {
    out.raw("[").integer(order.0).raw(",").integer(order.1).raw(",").number(order.2).raw("]")
}

fn compare_values(one: Value, other: Value) -> Option<Ordering> {
    if one.0 == other.0 { compare(one.1, other.1) } else { Some(one.0.cmp(&other.0)) }
}

impl<'a> Description<'a> {
    pub fn text(&self, which: usize) -> &'a str {
        self.texts[which].map_or("", |value| value.1)
    }

    pub fn is_empty(&self) -> bool {
        self.texts == [None; 4] && self.labels.is_empty() && self.slot.is_none() && self.message.is_none()
    }

    pub fn merge(&mut self, event: &Event<'a>, order: Order) -> Option<()> {
        for (which, text) in [event.name, event.series, event.parent, event.url].into_iter().enumerate() {
            self.offer_text(which, (order, text))?;
        }
        for &(name, value) in &event.labels {
            self.offer_label(name, (order, value))?;
        }
        if event.slot != NO_TIME {
            self.slot = self.slot.max(Some(event.slot));
        }
        if !event.message.is_empty() {
            let offer = Message { order, text: event.message, attempt: event.attempt, at: event.at };
            let known = self.message.unwrap_or(offer);
            let first = compare_values((order, offer.text), (known.order, known.text))?;
            let is_greater = first.then((offer.attempt, offer.at).cmp(&(known.attempt, known.at))).is_gt();
            self.message = Some(if is_greater { offer } else { known });
        }
        Some(())
    }

    fn offer_text(&mut self, which: usize, value: Value<'a>) -> Option<()> {
        if !value.1.is_empty() && compare_values(value, self.texts[which].unwrap_or(value))?.is_ge() {
            self.texts[which] = Some(value);
        }
        Some(())
    }

    fn offer_label(&mut self, name: &'a str, value: Value<'a>) -> Option<()> {
        match self.labels.binary_search_by_key(&name, |label| label.0) {
            Ok(at) if compare_values(value, self.labels[at].1)?.is_gt() => self.labels[at].1 = value,
            Ok(_) => {}
            Err(at) => self.labels.insert(at, (name, value)),
        }
        (self.labels.len() <= MAX_LABELS).then_some(())
    }

    /// Reads the element of a state item.
    pub fn read(reader: &mut Reader<'a>) -> Option<Self> {
        let mut found = Self::default();
        reader.expect("[")?.each(LIST, |reader| {
            let order = read_order(reader.expect("[")?)?;
            for which in [NAME, SERIES, PARENT, URL] {
                found.offer_text(which, (order, reader.next()?.text()?))?;
            }
            reader.next()?.each(LIST, |reader| {
                let name = reader.expect("[")?.text().filter(|name| is_plain_name(name))?;
                found.offer_label(name, (order, reader.next()?.text()?))?;
                reader.expect("]").map(drop)
            })?;
            reader.expect("]").map(drop)
        })?;
        found.slot = Some(reader.next()?.time()?).filter(|&slot| slot != NO_TIME);
        if !reader.next()?.skip("[]") {
            let (order, text) = (read_order(reader.expect("[")?)?, reader.next()?.text()?);
            let (attempt, at) = (reader.next()?.integer()?, reader.next()?.time()?);
            found.message = Some(Message { order, text, attempt, at });
            reader.expect("]")?;
        }
        reader.expect("]").map(|_| found)
    }

    /// Writes the element of a state item, in which the values are grouped by their order keys.
    pub fn write(&self, out: &mut String) {
        let orders = self.texts.iter().flatten().chain(self.labels.iter().map(|label| &label.1)).map(|value| value.0);
        let mut last = None;
        out.raw("[[");
        while let Some(order) = orders.clone().filter(|&order| Some(order) > last).min() {
            write_order(out.raw("["), order);
            for value in self.texts {
                out.raw(",").text(value.filter(|value| value.0 == order).map_or("", |value| value.1));
            }
            out.raw(",[");
            for (name, value) in self.labels.iter().filter(|label| label.1.0 == order) {
                out.raw("[").text(name).raw(",").text(value.1).raw("],");
            }
            out.close(']').raw("],");
            last = Some(order);
        }
        out.close(']').raw(",").time(self.slot.unwrap_or(NO_TIME)).raw(",[");
        if let Some(Message { order, text, attempt, at }) = self.message {
            write_order(out, order).raw(",").text(text).raw(",").integer(attempt).raw(",").time(at);
        }
        out.raw("]]");
    }
}
