"""Shared input handling for all sources: reads records from files in any encoding, and parses untrusted bytes.

| Purpose | Function |
| --- | --- |
| read the records of a JSON or YAML file, including API pages | `documents.read_json(path, pages, lists)` |
| read lines, such as the rows of a table | `documents.read_lines(path)` |
| inspect a record's top-level fields, for `looks_like` | `members.members(value)` |
| parse a record, for `map` | `payload.json_object(value)` |
| explain an unsupported format | `other_forms.OtherForm`, in the source's attribute `other_forms` |
"""
