"""Lists the parts of Tenon that programs use, each as one line of text."""

import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

JSON = dict[str, Any]
# The libraries, and the modules that they export.
MODULES = ("TenonCore", "TenonClient", "TenonLocalCluster", "TenonDrills")
# Marks an input that a program must give. A later version may drop such a line, but may add none.
REQUIRES = " requires "


def output(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{done.stderr}{command[0]} has failed: see above")
    return done.stdout


def import_flags(build: Path) -> list[str]:
    """Returns the flags with which the toolchain finds the modules of a SwiftPM build."""
    commands = json.loads((build / "description.json").read_text())["swiftCommands"].values()
    words = next(command["otherArguments"] for command in commands if command["moduleName"] == "TenonDrills")
    flags = ["-I", str(build / "Modules")]
    for flag, value in pairwise(words):
        if flag in ("-Xcc", "-target", "-module-cache-path"):
            flags += [flag, value]
    return flags


def declaration(symbol: JSON) -> Iterator[str]:
    """Yields a declaration without the details that no caller can notice."""
    owner = ".".join(symbol["pathComponents"][:-1]) or "global"
    text = "".join(part["spelling"] for part in symbol["declarationFragments"] if part["kind"] != "internalParam")
    text = re.sub(r"@discardableResult |convenience |nonisolated\(nonsending\) | (?=:)", "", text)
    text, _, accessors = text.partition(" {")
    yield f"{owner}: " + re.sub(r"\blet ", "var ", text)
    if "set" in accessors or (re.search(r"\bvar ", text) and not accessors):
        yield f"{owner}: can set {symbol['pathComponents'][-1]}"


def declarations(graph: JSON) -> Iterator[str]:
    names = {symbol["identifier"]["precise"]: ".".join(symbol["pathComponents"]) for symbol in graph["symbols"]}
    cases: dict[str, list[str]] = {}
    for symbol in graph["symbols"]:
        yield from declaration(symbol)
        if symbol["kind"]["identifier"] == "swift.enum.case":
            *owner, name = symbol["pathComponents"]
            cases.setdefault(".".join(owner), []).append(name)
    # A new case would break a program's `switch`.
    for enum, found in cases.items():
        yield f"{enum}: has only the cases {' '.join(sorted(found))}"
    for link in graph["relationships"]:
        if link["kind"] == "conformsTo" and link["source"] in names:
            protocol = (names.get(link["target"]) or link["targetFallback"]).split(".")[-1]
            if protocol not in ("SendableMetatype", "Copyable", "Escapable", "BitwiseCopyable"):
                yield f"{names[link['source']]}: conforms to {protocol}"


def api(flags: list[str], modules: tuple[str, ...] = MODULES) -> Iterator[str]:
    """Yields the public declarations, as the compiler sees them."""
    with tempfile.TemporaryDirectory() as folder:
        for module in modules:
            output("swift", "symbolgraph-extract", "-module-name", module, "-skip-synthesized-members",
                   "-output-dir", folder, *flags)
        for file in Path(folder).iterdir():
            yield from declarations(json.loads(file.read_text()))


def usage(command: JSON, path: str) -> Iterator[str]:
    yield path
    if "defaultSubcommand" in command:
        yield f"{path} defaults to {command['defaultSubcommand']}"
    place = 0
    for argument in command.get("arguments", []):
        place += argument["kind"] == "positional"
        names = [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", [])]
        if {"--help", "--version"}.intersection(names) and argument["kind"] == "flag" and " " in path:
            continue
        for name in names or [f"ARGUMENT{place}"]:
            yield f"{path} {name}" + (" VALUE" if argument["kind"] == "option" else "")
            yield from (f"{path} {name}={value}" for value in argument.get("allValues", []))
            if not argument["isOptional"]:
                yield path + REQUIRES + name
    for child in command.get("subcommands", []):
        if child["commandName"] != "help":
            yield from usage(child, f"{path} {child['commandName']}")


def commands(program: Path) -> Iterator[str]:
    """Yields the commands of a program, with their arguments, flags and choices."""
    return usage(json.loads(output(program, "--experimental-dump-help"))["command"], program.name)


def resolved(part: JSON, document: JSON) -> JSON:
    while "$ref" in part:
        _, _, kind, name = part["$ref"].split("/")
        part = document["components"][kind][name]
    return part


def fields(schema: JSON, path: str, document: JSON) -> Iterator[str]:
    """Yields the fields of a JSON schema with their types."""
    schema = resolved(schema, document)
    properties = schema.get("properties", {})
    if operation := properties.get("op", {}).get("const"):
        path += f"({operation})"
    kinds = schema.get("type", [])
    yield from (f"{path}: {kind}" for kind in ([kinds] if isinstance(kinds, str) else kinds))
    for name, field in properties.items():
        yield from fields(field, f"{path}.{name}", document)
    if "items" in schema:
        yield from fields(schema["items"], f"{path}[]", document)
    for keyword in "oneOf", "anyOf", "allOf":
        for choice in schema.get(keyword, []):
            yield from fields(choice, path, document)


def routes(root: Path) -> Iterator[str]:
    """Yields the routes of the OpenAPI document, which Tests/HTTP compares with a real node."""
    document = json.loads((root / "Sources/Server/CTenonSite/files/openapi.json").read_text())
    for path, methods in document["paths"].items():
        for method in methods.keys() & {"get", "head", "put", "post", "patch", "delete"}:
            route, operation = f"{method.upper()} {path}", methods[method]
            yield route
            for parameter in methods.get("parameters", []) + operation.get("parameters", []):
                parameter = resolved(parameter, document)
                yield f"{route} {parameter['in']} {parameter['name']}"
                if parameter.get("required"):
                    yield route + REQUIRES + parameter["name"]
            bodies = {"request": operation.get("requestBody", {}), "answer": operation["responses"].get("200", {})}
            for name, body in bodies.items():
                for content in resolved(body, document).get("content", {}).values():
                    yield from fields(content.get("schema", {}), f"{route} {name}", document)
