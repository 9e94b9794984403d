//! The open jobs of one partition, with their timers, their parents and what has changed since the last digest.

use crate::description::PARENT;
use crate::event::has_ended;
use crate::job::Job;
use crate::json::Writer;
use crate::rules::Change;
use indexmap::{IndexMap, IndexSet};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::sync::Arc;

pub const DEADLINE: u8 = 0;
pub const SETTLE: u8 = 1;
const SPARE_ROWS: usize = 4_096;
pub type Key = Arc<str>;
type Body = Box<str>;

pub struct Open {
    pub body: Body,
    parent: Option<Key>,
    /// Whether the job is in `waiting`.
    is_waiting: bool,
}

/// A job that has changed since the last digest.
pub struct Touched {
    /// Its body at that digest.
    pub old: Option<Body>,
    /// Its body now, if it has finished.
    pub finished: Option<Body>,
}

/// The maps that are iterated keep their order, so that a simulation can be repeated.
#[derive(Default)]
pub struct Jobs {
    pub open: IndexMap<Key, Open>,
    pub touched: IndexMap<Key, Touched>,
    pub children: HashMap<Key, IndexSet<Key>>,
    /// Rows stay until they are due, and count only if the job still waits for that time.
    pub due: BinaryHeap<Reverse<(i128, Key, u8)>>,
    waiting: Vec<Key>,
}

impl Jobs {
    /// Whether the store has finished the job since the last digest. Python may not have received it yet.
    pub fn has_just_finished(&self, key: &str) -> bool {
        self.touched.get(key).is_some_and(|touched| touched.finished.is_some())
    }

    /// Adds a job from a saved state.
    pub fn restore(&mut self, key: &str, body: &str, job: &Job) {
        let key = Key::from(key);
        for (kind, timer) in [(DEADLINE, job.deadline), (SETTLE, job.settle)] {
            if timer > 0 {
                self.due.push(Reverse((timer, key.clone(), kind)));
            }
        }
        let is_waiting = job.deadline < 0 || job.settle < 0;
        if is_waiting {
            self.waiting.push(key.clone());
        }
        let parent = Some(job.description.text(PARENT)).filter(|parent| !parent.is_empty());
        let parent = parent.map(|parent| self.file_child(parent, &key));
        self.open.insert(key, Open { body: body.into(), parent, is_waiting });
    }

    /// Applies a change that leaves the job open. `at`: where the job is in `open`, if it exists.
    pub fn update(&mut self, key: &str, at: Option<usize>, change: &Change) {
        let at = match at {
            Some(at) => {
                self.replace(at, &change.body);
                at
            }
            None => {
                let key = Key::from(key);
                self.touched.insert(key.clone(), Touched { old: None, finished: None });
                self.open
                    .insert_full(key, Open { body: change.body.as_str().into(), parent: None, is_waiting: false })
                    .0
            }
        };
        let key = self.key_at(at);
        if let Some(parent) = &change.parent {
            self.open[at].parent = Some(self.file_child(parent, &key));
        }
        if let Some(due) = change.limit_due {
            self.due.push(Reverse((due, key.clone(), SETTLE)));
        }
        if let Some(due) = change.deadline_due {
            self.due.push(Reverse((due, key.clone(), DEADLINE)));
        }
        if change.is_waiting && !self.open[at].is_waiting {
            self.open[at].is_waiting = true;
            self.waiting.push(key);
        }
    }

    /// Removes a job whose outcome has the given index, and returns its final body.
    pub fn finish(&mut self, key: &str, body: &str, index: u64) -> &str {
        let mut whole = String::with_capacity(body.len() + 20);
        whole.raw("[").integer(index).raw(&body["[0".len()..]);
        let at = self.retire(key);
        self.touched[at].finished.insert(whole.into())
    }

    /// Removes a job that is finishing from the open ones, if it is there. Returns its position in `touched`.
    pub fn retire(&mut self, key: &str) -> usize {
        let (key, old) = self.remove(key).map_or_else(|| (key.into(), None), |(key, body)| (key, Some(body)));
        let entry = self.touched.entry(key);
        let at = entry.index();
        entry.or_insert(Touched { old, finished: None });
        at
    }

    /// The children of a job that have not reported an ending.
    pub fn unended_children(&self, parent: &str) -> impl Iterator<Item = &str> + use<'_> {
        let children = self.children.get(parent).into_iter().flatten();
        children.filter(|key| !has_ended(read_kept(&self.open[*key].body).phase)).map(|key| &**key)
    }

    pub fn remove(&mut self, key: &str) -> Option<(Key, Body)> {
        let (key, job) = self.open.swap_remove_entry(key)?;
        if let Some(parent) = job.parent {
            let siblings = self.children.get_mut(&parent)?;
            if siblings.swap_remove(&key) && siblings.is_empty() {
                self.children.remove(&parent);
            }
        }
        Some((key, job.body))
    }

    /// A tick was folded: starts the durations that waited for it.
    pub fn arm(&mut self, previous: i128, log_time: i128) {
        for key in std::mem::take(&mut self.waiting) {
            let Some(at) = self.open.get_index_of(&key) else { continue };
            self.open[at].is_waiting = false;
            let mut job = read_kept(&self.open[at].body);
            if job.deadline >= 0 && job.settle >= 0 {
                continue;
            }
            if job.deadline < 0 {
                job.deadline = -crate::limits::wait_after_pause(&job, -job.deadline, previous, log_time);
            }
            if job.settle < 0 && job.due != 0 {
                job.settle = -crate::limits::wait_after_pause(&job, -job.settle, previous, log_time);
            }
            for (kind, timer) in [(DEADLINE, &mut job.deadline), (SETTLE, &mut job.settle)] {
                if *timer < 0 {
                    *timer = log_time - *timer;
                    self.due.push(Reverse((*timer, key.clone(), kind)));
                }
            }
            let body = job.write();
            self.replace(at, &body);
        }
    }

    /// Frees the room that a backlog has left. Log time stands still during one, so all its jobs are open at once.
    pub fn release_spare_room(&mut self) {
        if self.open.capacity() > 4 * self.open.len() + SPARE_ROWS {
            self.open.shrink_to(2 * self.open.len());
        }
        if self.due.capacity() > 4 * self.due.len() + SPARE_ROWS {
            self.due.shrink_to(2 * self.due.len());
        }
    }

    /// Notes which jobs are silent at a milestone, and returns those that were silent before `old_before`.
    pub fn pass_milestone(&mut self, now: i128, old_before: i128) -> Vec<Key> {
        let mut old = Vec::new();
        for at in 0..self.open.len() {
            let job = read_kept(&self.open[at].body);
            if job.silent_since == 0 {
                let body = Job { silent_since: now, ..job }.write();
                self.replace(at, &body);
            } else if job.silent_since < old_before {
                old.push(self.key_at(at));
            }
        }
        old
    }

    fn key_at(&self, at: usize) -> Key {
        self.open.get_index(at).expect("the position was just looked up").0.clone()
    }

    fn replace(&mut self, at: usize, body: &str) {
        let old = std::mem::replace(&mut self.open[at].body, body.into());
        self.touched.entry(self.key_at(at)).or_insert(Touched { old: Some(old), finished: None });
    }

    fn file_child(&mut self, parent: &str, key: &Key) -> Key {
        let parent = self.children.get_key_value(parent).map_or_else(|| parent.into(), |(known, _)| known.clone());
        self.children.entry(parent.clone()).or_default().insert(key.clone());
        parent
    }
}

/// Reads a body that the store has written or accepted.
pub fn read_kept(body: &str) -> Job<'_> {
    Job::read(body).expect("the store holds only plain jobs")
}
