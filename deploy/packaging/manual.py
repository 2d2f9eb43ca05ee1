"""Writes a manual page for a program, and for each of its commands.

usage: tenon --experimental-dump-help | manual.py FOLDER VERSION
"""

import json
import os
import pathlib
import sys
import time


def escaped(text):
    """Returns a line of text in which roff finds no command."""
    return "\\&" + text.replace("\\", "\\e").replace("-", "\\-").replace("`", "\\(ga").replace(
        "'", "\\(aq")


def paragraphs(text):
    """Yields the lines for a help text. Indented lines are examples, which keep their layout."""
    for block in text.split("\n\n"):
        yield ".PP"
        for line in block.splitlines():
            if line.startswith(" "):
                yield from (".nf", escaped(line), ".fi")
            else:
                yield escaped(line)


def shown(items):
    return [item for item in items
            if item["shouldDisplay"] and item.get("commandName") != "help"
            and item.get("valueName") not in ("help", "version")]


def label(argument):
    value = argument["valueName"].upper()
    if argument["kind"] == "positional":
        return value
    names = ", ".join(
        ("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"])
    return names if argument["kind"] == "flag" else f"{names} {value}"


def synopsis(path, command):
    words = [*path, "COMMAND" if command.get("subcommands") else "[OPTIONS]"]
    for argument in shown(command.get("arguments", [])):
        if argument["kind"] == "positional":
            word = label(argument) + ("..." if argument["isRepeating"] else "")
            words.append(f"[{word}]" if argument["isOptional"] else word)
    return " ".join(words)


def page(path, command, version):
    """Yields the lines of a command's page."""
    name = "-".join(path)
    day = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"])))
    yield from (f'.TH {name.upper()} 1 {day} "Tenon {version}"', ".nh", ".ad l", ".SH NAME")
    yield f"{name} \\- {escaped(command['abstract'])[2:]}"
    yield from (".SH SYNOPSIS", escaped(synopsis(path, command)))
    if command.get("discussion"):
        yield ".SH DESCRIPTION"
        yield from paragraphs(command["discussion"])
    if arguments := shown(command.get("arguments", [])):
        yield ".SH OPTIONS"
        for argument in arguments:
            text = argument.get("abstract", "")
            if argument.get("defaultValue") and argument["kind"] == "option":
                text += f" (default: {argument['defaultValue']})"
            yield from (".TP", f"\\fB{escaped(label(argument))}\\fR", escaped(text))
    if children := shown(command.get("subcommands", [])):
        yield ".SH COMMANDS"
        for child in children:
            yield from (".TP", f".BR {name}-{child['commandName']} (1)", escaped(child["abstract"]))
    if len(path) > 1:
        yield from (".SH SEE ALSO", f".BR {'-'.join(path[:-1])} (1)")


def write(path, command, folder, version):
    text = "\n".join(page(path, command, version)) + "\n"
    (folder / f"{'-'.join(path)}.1").write_text(text, encoding="utf-8")
    for child in shown(command.get("subcommands", [])):
        write([*path, child["commandName"]], child, folder, version)


if __name__ == "__main__":
    target = pathlib.Path(sys.argv[1])
    target.mkdir(parents=True, exist_ok=True)
    program = json.load(sys.stdin)["command"]
    write([program["commandName"]], program, target, sys.argv[2])
