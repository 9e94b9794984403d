"""A pytest plugin that puts every index of a test into PostgreSQL: each file's path becomes a schema."""

import os
from hashlib import sha256
from pathlib import Path

from finality.index import tables

URL = os.environ["FINALITY_TEST_POSTGRES"]


def schema_of(path):
    return f"test_{sha256(str(path.absolute()).encode()).hexdigest()[:20]}"


def open_tables(path, history):
    from finality.index.postgres.connection import Connection
    from finality.index.postgres.schema import prepare_schema

    base = Connection(URL, schema_of(path), is_writer=True)
    prepare_schema(base, history)
    return base


def install():
    """Other modules import `open_tables` by name, so it is replaced before they are loaded."""
    tables.open_tables = open_tables
    from finality.index.index_file import IndexFile
    from finality.index.postgres.shared_index import SharedIndex
    from finality.index.read_index import IndexReader

    original = IndexReader.__init__

    def reader(self, path, *words, **named):
        original(self, SharedIndex(URL, schema_of(path)) if isinstance(path, Path) else path, *words, **named)

    IndexReader.__init__ = reader
    IndexFile.check = lambda self: None  # An index in PostgreSQL has no file that could be deleted or damaged.


install()
