"""Lists the public declarations of the libraries for Python and Java, each as one line of text."""

import dataclasses
import importlib
import inspect
import re
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from interface import REQUIRES, output

# The special methods that a program calls through the language.
PROTOCOLS = "__init__", "__enter__", "__exit__", "__iter__", "__next__", "__len__"


def parameters(name: str, call: Callable[..., object]) -> Iterator[str]:
    for place, each in enumerate(inspect.signature(call).parameters.values()):
        if each.name == "self" or each.name.startswith("_"):
            continue
        position = "by name" if each.kind == each.KEYWORD_ONLY else f"at {place}"
        yield f"{name} takes {each.name} {position}"
        if each.default is not each.empty:
            yield f"{name} has {each.name} = {each.default!r}"
        elif each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            yield f"{name}{REQUIRES}{each.name}"


def members(name: str, kind: type) -> Iterator[str]:
    yield from (f"{name} is {base.__name__}" for base in kind.__mro__[1:] if issubclass(base, Exception))
    if dataclasses.is_dataclass(kind):
        yield from (f"{name}.{field.name}" for field in dataclasses.fields(kind))
    # Programs create only clients and values. The library creates all other objects.
    is_created = name == "Client" or dataclasses.is_dataclass(kind)
    for member in dir(kind):
        is_public = not member.startswith("_") or member in PROTOCOLS
        if is_public and (member != "__init__" or is_created):
            yield f"{name}.{member}"
            if inspect.isfunction(call := getattr(kind, member)) or inspect.ismethod(call):
                yield from parameters(f"{name}.{member}", call)


def python(root: Path) -> Iterator[str]:
    sys.path.insert(0, str(root / "Clients/python"))
    package = importlib.import_module("tenon")
    for name in package.__all__:
        yield name
        value = getattr(package, name)
        if inspect.isclass(value):
            yield from members(name, value)
        elif inspect.isfunction(value):
            yield from parameters(name, value)


def java(root: Path) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        jar = output(root / "Clients/java/build", folder).strip()
        lines = output("java", "-cp", jar, Path(__file__).with_name("Declarations.java"), jar)
    return re.sub(r"\b(tenon|java\.lang|java\.util)\.(?=[A-Z])", "", lines).splitlines()
