"""The forms in the OpenAPI document from which generators make wrong clients.

These tests need no node. generated.py runs a real generator.
"""

import copy
import unittest
from collections.abc import Iterator

from document import DOCUMENT, JSON, nested, operations, resolved, schemas


def faults_of_schema(schema: JSON, document: JSON) -> Iterator[str]:
    kinds = schema.get("type", [])
    if "integer" in kinds and schema.get("format") != "int64":
        yield 'add "format": "int64", or Go and Java use 32 bits'
    if {"const", "enum"} & schema.keys() and "string" not in kinds:
        yield 'add "type": "string", or use "not": Python compares each constant with a string'
    if "patternProperties" in schema:
        yield "name each field: generators ignore patternProperties"
    branches = [branch for keyword in ("oneOf", "anyOf", "allOf") for branch in schema.get(keyword, [])]
    if any("properties" in branch for branch in branches):
        yield 'name the branch, or use "if": its properties replace those of the whole object'
    choices = [branch for branch in schema.get("oneOf", []) if "$ref" in branch]
    name = schema.get("discriminator", {}).get("propertyName")
    mapping = {resolved(each, document).get("properties", {}).get(name, {}).get("const"): each["$ref"] for each in choices}
    if mapping != schema.get("discriminator", {}).get("mapping", {}):
        yield "add a discriminator that maps the constant of each branch"


def faults(document: JSON) -> set[str]:
    events = list(nested({"$ref": "#/components/schemas/WatchMessage"}, "", document))
    found = {
        f"{place}: {fault}"
        for place, schema in [*schemas(document["paths"], "paths", document), *events]
        for fault in faults_of_schema(schema, document)
    }
    names = [operation.get("operationId") for _, _, operation in operations(document)]
    for method, path, operation in operations(document):
        if "operationId" not in operation or names.count(operation["operationId"]) > 1:
            found.add(f"{method} {path}: add an operationId of its own")
        for place, schema in [*schemas(operation["responses"], f"{method} {path}", document), *events]:
            if "properties" in schema and schema.get("additionalProperties") is not True:
                found.add(f'{place}: add "additionalProperties": true, or Go refuses a field that a release adds')
    return found


class Document(unittest.TestCase):
    def test_the_document_suits_generators(self) -> None:
        self.assertEqual(sorted(faults(DOCUMENT)), [])

    def test_each_kind_of_fault_is_found(self) -> None:
        for name, change, remedy in [
            ("Number", {"format": "int32"}, "int64"),
            ("Point", {"properties": {"tablet": {"type": ["integer", "null"]}}}, "int64"),
            ("Lock", {"properties": {"ok": {"type": "boolean", "const": True}}}, "constant"),
            ("WatchMessage", {"patternProperties": {}}, "patternProperties"),
            ("Condition", {"oneOf": [{"properties": {}}]}, "name the branch"),
            ("Step", {"discriminator": {}}, "discriminator"),
            ("NodeStatus", {"additionalProperties": False}, "additionalProperties"),
        ]:
            document = copy.deepcopy(DOCUMENT)
            document["components"]["schemas"][name] |= change
            self.assertRegex("\n".join(faults(document)), f"schemas/{name}.*{remedy}")
