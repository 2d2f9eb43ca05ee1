"""The OpenAPI document, and walks over its schemas."""

import copy
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

JSON = dict[str, Any]
DOCUMENT: JSON = json.loads(
    (Path(__file__).resolve().parents[2] / "Sources/Server/CTenonSite/files/openapi.json").read_text()
)
# The answers whose schemas name all their fields.
COMPLETE = "Answer", "Written", "Page", "Lock", "WatchMessage", "Error", "Event", "SlowOperation", "History"


def operations(document: JSON) -> Iterator[tuple[str, str, JSON]]:
    """Yields the method, the path and the description of each route."""
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            if method != "parameters":
                yield method.upper(), path, operation


def schemas(part: Any, place: str, document: JSON) -> Iterator[tuple[str, JSON]]:
    """Yields the schemas in any part of the document from which generators make types, with their places."""
    if isinstance(part, list):
        for number, item in enumerate(part):
            yield from schemas(item, f"{place}/{number}", document)
    elif isinstance(part, dict):
        if "$ref" in part:
            yield from schemas(resolved(part, document), part["$ref"], document)
        for name, value in part.items():
            yield from (nested if name == "schema" else schemas)(value, f"{place}/{name}", document)


def nested(schema: JSON, place: str, document: JSON) -> Iterator[tuple[str, JSON]]:
    """Yields a schema and those within it. Generators ignore the keywords `not`, `if`, `then` and `else`."""
    if "$ref" in schema:
        schema, place = resolved(schema, document), schema["$ref"]
    yield place, schema
    inner = {f"properties/{name}": field for name, field in schema.get("properties", {}).items()}
    inner |= {name: schema[name] for name in ("items", "additionalProperties") if isinstance(schema.get(name), dict)}
    for keyword in "oneOf", "anyOf", "allOf":
        inner |= {f"{keyword}/{number}": branch for number, branch in enumerate(schema.get(keyword, []))}
    for name, child in inner.items():
        yield from nested(child, f"{place}/{name}", document)


def resolved(reference: JSON, document: JSON) -> Any:
    _, _, kind, name = reference["$ref"].split("/")
    return document["components"][kind][name]


def closed(document: JSON) -> JSON:
    """Returns a copy that forbids the further fields which a later release may add to a complete answer."""
    document = copy.deepcopy(document)
    for name in COMPLETE:
        for _, schema in nested(document["components"]["schemas"][name], name, document):
            if schema.get("additionalProperties") is True:
                schema["additionalProperties"] = False
    return document
