"""Reads the rows and the schema of an SQLite database. Page layout and row order depend on history, and are left out."""

from __future__ import annotations

from collections import Counter
from typing import Any


def read_tables(connection: Any) -> dict[str, object] | None:
    """Returns each table's rows by primary key, or with their counts if it has none."""
    import sqlite3

    try:
        cursor = sqlite3.Cursor(connection)
        schema = cursor.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table'").fetchall()
    except sqlite3.ProgrammingError as error:
        if "closed" in str(error):
            return None
        raise
    tables = {_text(name): _text(sql) for name, sql in schema}
    # A virtual table keeps its index in shadow tables, whose layout depends on how writes were batched.
    shadows = [f"{name}_" for name, sql in tables.items() if sql.upper().startswith("CREATE VIRTUAL")]
    internal = ("sqlite_stat", *shadows)
    content = {name: _read_rows(cursor, name) for name in tables if not name.startswith(internal)}
    other_objects = _read_schema(cursor)
    return {**content, "sqlite_schema": other_objects} if other_objects else content


def _read_schema(cursor: Any) -> dict[str, object]:
    """Returns the indexes, views and triggers, and the numbers that a service keeps in the header."""
    rows = cursor.execute("SELECT type, name, sql FROM sqlite_master WHERE type != 'table' AND sql NOT NULL").fetchall()
    definitions = {f"{_text(kind)} {_text(name)}": " ".join(_text(sql).split()) for kind, name, sql in rows}
    numbers = {name: cursor.execute(f"PRAGMA {name}").fetchall()[0][0] for name in ("user_version", "application_id")}
    return {**definitions, **{name: number for name, number in numbers.items() if number}}


def _read_rows(cursor: Any, table: str) -> object:
    quoted = '"' + table.replace('"', '""') + '"'
    keys = [_text(column[1]) for column in cursor.execute(f"PRAGMA table_info({quoted})").fetchall() if column[5]]
    rows = cursor.execute(f"SELECT * FROM {quoted}").fetchall()
    if table == "sqlite_sequence":
        return {name: last for name, last in rows if last}
    names = [column[0] for column in cursor.description]
    records = [dict(zip(names, row)) for row in rows]
    by_key = {row[keys[0]] if len(keys) == 1 else tuple(row[key] for key in keys): row for row in records}
    # SQLite lets several rows have a null primary key.
    return by_key if keys and len(by_key) == len(rows) else Counter(rows)


def _text(value: str | bytes) -> str:
    """Undoes the connection's `text_factory`."""
    return value.decode() if isinstance(value, bytes) else value
