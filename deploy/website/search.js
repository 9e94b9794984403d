// The website's search, which replaces the worker behind Zensical's search dialog. Zensical's own worker requires every
// word of a query and does not weigh rare words, so it answers few questions. This one ranks sections with BM25.
// The build puts the packages `minisearch` and `stemmer` in front of this file.

const MESSAGE = { setup: 0, ready: 1, query: 2, result: 3 }; // These are the types in Zensical's worker protocol.
const MAX_RESULTS = 30;
const MAX_QUERY_LENGTH = 200;
const WORD = /[\p{L}\p{N}_]+/gu; // A name such as LOG_SHRUNK is one word.
const STOP_WORDS = new Set(
  `a an and are as at be by can do does for from how i if in is it my of on or that the this to what when where which
  why with you your`.split(/\s+/),
);

const stems = new Map();
let sections = [];
let index;

/** Returns the indexed form of a word, or null for a word that is too common to search for. */
function normalize(word) {
  if (!stems.has(word)) {
    const lower = word.toLowerCase();
    stems.set(word, STOP_WORDS.has(lower) ? null : stemmer(lower));
  }
  return stems.get(word);
}

/** Replaces tags and entities with spaces, so that every word keeps its position. */
function withoutMarkup(html) {
  return html.replace(/<[^>]*>|&#?\w+;/g, (markup) => " ".repeat(markup.length));
}

/** Returns the names in a section's tables, which define most codes and settings. The index has no tags for tables. */
function namesInTables(html) {
  const tables = html.replace(/<(p|pre|ul|ol)>.*?<\/\1>/gs, "");
  return (tables.match(/<code>.*?<\/code>/g) ?? []).join(" ");
}

/** Returns the words of a text, and the parts of those that are names. */
function wordsAndParts(html) {
  const words = withoutMarkup(html).match(WORD) ?? [];
  return words.flatMap((word) => (word.includes("_") ? [word, ...word.split("_")] : word));
}

function pageOf(section) {
  return section.location.split("#")[0];
}

function buildIndex() {
  const pageTitles = new Map(sections.filter((section) => section.level === 1).map((top) => [pageOf(top), top.title]));
  const built = new MiniSearch({
    fields: ["title", "page", "names", "text"],
    tokenize: wordsAndParts,
    processTerm: normalize,
  });
  sections.forEach((section, id) => {
    const { title, text } = section;
    built.add({ id, title, text, page: pageTitles.get(pageOf(section)), names: namesInTables(text) });
  });
  return built;
}

/** Returns the positions of the matching words, which the dialog highlights. */
function matchIn(section, field, terms) {
  const ranges = [...withoutMarkup(section[field]).matchAll(WORD)]
    .filter(([word]) => terms.includes(normalize(word)))
    .map(({ 0: word, index: start }) => ({ start, end: start + word.length, value: word.length }));
  return { field, value: { highlight: { ranges } } };
}

/** Adds the compound of two words that a heading writes as one, such as "fail over" and "back up". */
function withCompounds(query) {
  const words = query.match(WORD) ?? [];
  const pairs = words.slice(1).map((word, position) => words[position] + word);
  const compounds = pairs.filter((pair) => index.search(pair, { fields: ["title"] }).length > 0);
  return [...compounds, ...words].join(" ");
}

/** Returns the best section of each matching page. The last word may be unfinished. */
function search(query) {
  index ??= buildIndex(); // Most visits need no index.
  const hits = index.search(withCompounds(query.slice(0, MAX_QUERY_LENGTH)), {
    tokenize: (words) => words.split(" "),
    boost: { title: 3, page: 2 },
    boostDocument: (id) => (sections[id].location.startsWith("docs/internals/") ? 0.5 : 1), // Most readers are users.
    prefix: (term, position, terms) => position === terms.length - 1 && !/[\s?]$/.test(query),
  });
  const best = new Map();
  for (const hit of hits) {
    if (!best.has(pageOf(sections[hit.id]))) best.set(pageOf(sections[hit.id]), hit);
  }
  return [...best.values()].slice(0, MAX_RESULTS).map(({ id, terms }) => ({
    id,
    matches: ["title", "text"].map((field) => matchIn(sections[id], field, terms)),
  }));
}

addEventListener("message", ({ data: { type, data } }) => {
  if (type === MESSAGE.setup) {
    sections = data.items;
    postMessage({ type: MESSAGE.ready });
  } else if (type === MESSAGE.query) {
    const items = typeof data.input === "string" && data.input.trim() ? search(data.input) : [];
    postMessage({ type: MESSAGE.result, data: { items, pagination: { total: items.length } } });
  }
});
