//! The canonical bytes of a plain job's deltas and outcome. Members are written in the order of their names.

use crate::description::{NAME, PARENT, SERIES, URL};
use crate::job::Job;
use crate::json::{NO_TIME, Writer};
use crate::limits::is_history;
use crate::shape::{Finding, Shape};

/// A job with its evaluation. `time` is the log time.
pub struct Statement<'a> {
    pub key: &'a str,
    pub job: &'a Job<'a>,
    pub shape: &'a Shape,
    pub findings: &'a [Finding<'a>],
    pub time: i64,
}

fn pluses_in(signature: &str) -> usize {
    signature.bytes().filter(|&byte| byte == b'+').count()
}

impl Statement<'_> {
    fn unmet(&self) -> impl Iterator<Item = (&str, &str)> {
        self.findings.iter().filter(|one| !one.verdict.is_empty()).map(|one| (one.item, one.verdict))
    }

    /// The end of a signature, which changes when the name, the series or the URL becomes known.
    fn gains(&self) -> &'static str {
        match [NAME, SERIES, URL].map(|which| !self.job.description.text(which).is_empty()) {
            [false, false, false] => "",
            [false, false, true] => " +url",
            [false, true, false] => " +series",
            [false, true, true] => " +series +url",
            [true, false, false] => " +name",
            [true, false, true] => " +name +url",
            [true, true, false] => " +name +series",
            [true, true, true] => " +name +series +url",
        }
    }

    /// The signature is equal for two deltas with the same content.
    pub fn signature(&self, class: &str) -> String {
        let mut out = String::with_capacity(128);
        out.raw(class).raw(" ").raw(self.job.phase);
        for (item, verdict) in self.unmet() {
            out.raw(" ").raw(item).raw("=").raw(verdict);
        }
        out.raw(if is_history(self.job, self.shape) { " HISTORY" } else { "" });
        out + self.gains()
    }

    pub fn delta(&self, class: &str) -> String {
        let (job, previous, gains) = (self.job, self.job.signature, self.gains());
        let has_same_gains = pluses_in(previous) == pluses_in(gains) && (gains.is_empty() || previous.ends_with(gains));
        let is_whole = previous.is_empty() || !has_same_gains;
        let mut out = self.begin();
        out.integer_if_set("attempts", job.attempts()).member("class").text(class);
        self.write_from_contract_to_name(&mut out, "delta", is_whole);
        self.write_from_parent_to_url(&mut out, false, is_whole);
        out + "}"
    }

    pub fn outcome(&self, outcome: &str) -> String {
        let mut out = self.begin();
        out.member("attempts").integer(self.job.attempts());
        self.write_from_contract_to_name(&mut out, "outcome", true);
        self.write_from_parent_to_url(out.member("outcome").text(outcome), true, true);
        out.text_if_known("word", self.job.word);
        out + "}"
    }

    fn begin(&self) -> String {
        let mut out = String::with_capacity(1_024);
        out.raw("{\"actual\":").object(self.findings.iter().map(|one| (one.item, &*one.actual)));
        out
    }

    fn write_from_contract_to_name(&self, out: &mut String, kind: &str, is_whole: bool) {
        let (job, shape) = (self.job, self.shape);
        out.member("contract").raw("[").text(&shape.name).raw(",").text(&shape.version).raw("]");
        out.time_if_known("created", job.created).member("delta").object(self.unmet());
        out.time_if_known("end", if kind == "outcome" { job.end } else { NO_TIME });
        out.member("expected").raw(&shape.expected);
        if is_whole && job.is_v7 && !job.description.labels.is_empty() {
            out.member("fold").integer(7);
        }
        out.member("job").text(self.key).member("kind").text(kind);
        if is_whole {
            out.object_if_any("labels", job.description.labels.iter().map(|(name, value)| (*name, value.1)));
        }
        if is_history(job, shape) {
            out.member("marks").raw("[\"HISTORY\"]");
        }
        out.text_if_known("message", job.message());
        if is_whole {
            out.object_if_any("metrics", job.metrics.iter().map(|metric| (metric.name, metric.value)));
        }
        out.text_if_known("name", job.description.text(NAME));
    }

    fn write_from_parent_to_url(&self, out: &mut String, is_outcome: bool, is_whole: bool) {
        let reason = if is_outcome { self.job.reason } else { "" };
        let (job, description) = (self.job, &self.job.description);
        let if_whole = |which| if is_whole { description.text(which) } else { "" };
        out.text_if_known("parent", if_whole(PARENT)).text_if_known("phase", job.phase).text_if_known("reason", reason);
        out.text_if_known("series", description.text(SERIES));
        out.time_if_known("slot", description.slot.filter(|_| is_whole).unwrap_or(NO_TIME));
        out.time_if_known("start", job.start());
        if is_outcome {
            out.member("stored").number(job.stored);
        }
        out.member("time").number(self.time).text_if_known("url", if_whole(URL));
    }
}
