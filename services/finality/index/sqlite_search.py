"""The search for texts and tags in a SQLite file.

If `shares_texts` is true, the table `words` has only a job's ID and its column `text`. The search then finds the start
of a key in the table `prefixes`, whose jobs carry a tag for it, and the name of a series in the table `series`.
"""

from __future__ import annotations

from collections.abc import Sequence

from finality.index.database import Candidates, Database, Texts
from finality.index.search_text import shares_texts, tag_of

__all__ = ["END", "index_texts", "with_tags", "with_text"]

END = "  "  # This follows each text in the table `words`, so that every character starts a trigram.
_BY_WORDS = "select rowid as job from words where words match ?"
_BY_PREFIX = (
    "select tags.rowid from prefixes cross join tags where instr(prefixes.text, ?) > 0 and tags.tags match prefixes.tag"
)
_BY_SERIES = (
    "select jobs.id from series cross join jobs indexed by jobs_by_series on jobs.series = series.id "
    "where instr(series.text, ?) > 0"
)
_Changes = Sequence[tuple[int, Texts | None, Texts | None]]


def index_texts(base: Database, jobs: _Changes) -> None:
    """Update the search tables in order of row ID, because FTS5 flushes its buffer whenever an ID does not increase."""
    if not jobs:
        return
    is_shared = shares_texts(base)
    words: list[tuple[str | None, int, str]] = []
    tags: list[tuple[str | None, int, str]] = []
    for job, before, after in sorted(jobs):
        old_words, old_tags = _values(before, is_shared)
        new_words, new_tags = _values(after, is_shared)
        for rows, old, new in ((words, old_words, new_words), (tags, old_tags, new_tags)):
            if old and old != new:
                rows.append(("delete", job, old))
            if new and old != new:
                rows.append((None, job, new))
    base.executemany("insert into words (words, rowid, key) values (?, ?, ?)", words)
    base.executemany("insert into tags (tags, rowid, tokens) values (?, ?, ?)", tags)
    if is_shared:
        _update_prefixes(base, jobs)


def with_tags(tags: Sequence[str]) -> Candidates:
    """Return the full-text query that selects the jobs with all of these label or parent tags."""
    wanted = " AND ".join(map(_quoted, tags))
    return Candidates("tags cross join jobs on jobs.id = tags.rowid", "tags.tags match ?", [wanted])


def with_text(base: Database, texts: Sequence[str]) -> Candidates:
    """Return the query that selects a superset of the jobs whose key, text or series contains one of these texts."""
    if not shares_texts(base):
        return Candidates("words cross join jobs on jobs.id = words.rowid", "words match ?", [_any_of(base, texts)])
    own_texts = [*texts, *filter(None, (_start_of_id(base, text) for text in texts))]
    found = " union ".join([_BY_WORDS, *[_BY_PREFIX] * len(texts), *[_BY_SERIES] * len(texts)])
    tables = f"({found}) as found cross join jobs on jobs.id = found.job"
    return Candidates(tables, "true", [_any_of(base, own_texts), *texts, *texts])


def _values(texts: Texts | None, is_shared: bool) -> tuple[str, str]:
    """A job's values in the tables `words` and `tags`. Deleting it from them needs exactly what was inserted."""
    if texts is None:
        return "", ""
    text = texts.text and texts.text + END
    if not is_shared:
        return f"{texts.key}{END}{text}", texts.tags
    prefix, _, job_id = texts.key.rpartition("/")
    return f"/{job_id}{END}{text}", f"{texts.tags} {tag_of(prefix, 'prefix')}"


def _update_prefixes(base: Database, jobs: _Changes) -> None:
    added = {after.key.rpartition("/")[0] for _, before, after in jobs if before is None and after is not None}
    removed = {before.key.rpartition("/")[0] for _, before, after in jobs if after is None and before is not None}
    rows = [(tag_of(prefix, "prefix"), f"{prefix.lower()}/") for prefix in added]
    base.executemany("insert or ignore into prefixes values (?, ?)", rows)
    sql = "delete from prefixes where tag = ?1 and not exists (select 1 from tags where tags.tags match ?1)"
    base.executemany(sql, [(tag_of(prefix, "prefix"),) for prefix in removed])


def _start_of_id(base: Database, text: str) -> str:
    """Return the part of a search text from its last slash on, if the text before it ends a known key prefix, or ""."""
    start, slash, rest = text.rpartition("/")
    if not (start and rest):
        return ""
    found = base.execute("select 1 from prefixes where instr(text, ?) > 0 limit 1", (start + slash,)).fetchone()
    return slash + rest if found else ""


def _any_of(base: Database, texts: Sequence[str]) -> str:
    return " OR ".join(f"({_trigrams(base, text)})" for text in texts)


def _trigrams(base: Database, text: str) -> str:
    """The full-text query for all trigrams of a text, or for any trigram that starts with a shorter text."""
    if len(text) >= 3:
        return " AND ".join(map(_quoted, dict.fromkeys(text[at : at + 3] for at in range(len(text) - 2))))
    rows = base.execute("select term from threes where term >= ? and term < ?", (text, text + "\U0010ffff"))
    return " OR ".join(map(_quoted, [term for (term,) in rows] or [text]))


def _quoted(token: str) -> str:
    return '"' + token.replace('"', '""') + '"'
