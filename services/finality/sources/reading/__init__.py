"""Shared input handling for all sources: reads records from files in any encoding, and parses untrusted bytes.

| Purpose | Function |
| --- | --- |
| read the records of a JSON or YAML file, including API pages | `documents.read_json(path, pages, lists)` |
| read lines, such as the rows of a table | `documents.read_lines(path)` |
| inspect a record's top-level fields, for `looks_like` | `top_level_fields.members(value)` |
| parse a record, for `map` | `payload.json_object(value)` |
| explain an unsupported format | `unsupported_formats.OtherForm`, in the source's attribute `other_forms` |
"""
