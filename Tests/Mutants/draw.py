"""Copies the source, and puts a switch around each drawn condition.

usage: draw.py ROOT WORK COUNT SEED
"""

import hashlib
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

SUBJECTS = "Sources/Engine/", "Sources/Client/TenonClient/"
SWAPS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "==", "&&": "||", "||": "&&"}
STATEMENT = re.compile(r"^ *(?:\} else )?(if|guard) ", re.MULTILINE)
# Bindings are no expressions, and planted faults and marks only serve the tests.
UNFIT = re.compile(r'\b(let|var|case|try|await|unsafe|isPlanted|reached)\b|["#]|//|\w<\w')
# A weaker assertion changes nothing in correct code.
ASSERTION = re.compile(r"(?:[^\n]*\n)?[^\n]*(precondition|fatalError|reached\()")
SWITCH = """import Glibc

private let chosen: Int = unsafe getenv("TENON_MUTANT").map { unsafe Int(atoi($0)) } ?? -1
private let record: Int32 = unsafe getenv("TENON_REACHED").map { unsafe open($0, O_WRONLY) } ?? -1
nonisolated(unsafe) private let seen = unsafe calloc(65_536, 1).assumingMemoryBound(to: Bool.self)

/// Whether this mutant is switched on. Marks the mutant's byte in the file TENON_REACHED.
public func isMutant(_ number: Int) -> Bool {
    if record >= 0, unsafe !seen[number] {
        unsafe seen[number] = true
        _ = unsafe pwrite(record, "1", 1, number)
    }
    return number == chosen
}
"""


@dataclass(frozen=True)
class Mutant:
    path: str
    line: int
    start: int
    original: str
    changed: str
    # The number of equal conditions before this one in its file.
    repeat: int

    def name(self) -> str:
        """Stays the same while the condition stays."""
        words = " ".join(f"{Path(self.path).name} {self.original} {self.changed} {self.repeat}".split())
        return hashlib.sha256(words.encode()).hexdigest()[:10]


def clauses(text: str, start: int) -> tuple[list[tuple[int, str]], int]:
    """Returns the parts between the commas of a condition with their offsets, and its end."""
    found, depth = [], 0
    for token in re.compile(r'[][(){},"]|\belse\b').finditer(text, start):
        if token[0] == '"':
            break
        if depth == 0 and token[0] in (",", "{", "else"):
            part = text[start : token.start()]
            found.append((start + len(part) - len(part.lstrip()), part.strip()))
            start = token.end()
            if token[0] != ",":
                return found, token.start()
        depth += (token[0] in "([{") - (token[0] in ")]}")
    return [], start


def changes(keyword: str, clause: str, is_alone: bool) -> Iterator[str]:
    yield "false" if keyword == "if" and is_alone else "true"
    for operator in re.finditer(r"(?<=\s)(<=?|>=?|==|!=|&&|\|\|)(?=\s)", clause):
        yield clause[: operator.start()] + SWAPS[operator[0]] + clause[operator.end() :]


def candidates(path: str, text: str) -> Iterator[Mutant]:
    if "/TenonCore/" not in path and ("import TenonCore" not in text or "@inlinable" in text):
        return
    seen: list[str] = []
    for statement in STATEMENT.finditer(text):
        parts, end = clauses(text, statement.end())
        before = text[: statement.start()]
        functions = re.findall(r"func (\w+)", before)
        is_cut = statement[1] == "guard" and not text.startswith("else", end)
        is_compiled = before.count("#if") == before.count("#endif") and before.count('"""') % 2 == 0
        if is_cut or not is_compiled or ASSERTION.match(text, end) or functions[-1:] == ["checkInvariants"]:
            continue
        if any(re.search(r"\w<\w", clause) for _, clause in parts):
            continue
        for start, clause in parts:
            if not UNFIT.search(clause):
                for changed in changes(statement[1], clause, len(parts) == 1):
                    yield Mutant(path, text.count("\n", 0, start) + 1, start, clause, changed, seen.count(clause))
                seen.append(clause)


def draw(sources: dict[str, str], count: int, seed: str) -> list[Mutant]:
    """Draws at most one change of each condition."""
    everything = [mutant for path, text in sources.items() for mutant in candidates(path, text)]
    everything.sort(key=lambda mutant: hashlib.sha256(f"{seed} {mutant.name()}".encode()).digest())
    drawn: dict[tuple[str, int], Mutant] = {}
    for mutant in everything:
        if len(drawn) < count:
            drawn.setdefault((mutant.path, mutant.start), mutant)
    print(f"{len(drawn)} of {len(everything)} possible mutants are drawn")
    return list(drawn.values())


def main() -> None:
    root, work, count, seed = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4]
    listed = subprocess.check_output(["git", "ls-files", "-z"], cwd=root, text=True).split("\0")
    files = {path: (root / path).read_bytes() for path in listed if (root / path).is_file()}
    sources = {path: data.decode() for path, data in files.items() if path.startswith(SUBJECTS) and path.endswith(".swift")}
    mutants = draw(sources, min(count, 65_536), seed)
    for number, mutant in sorted(enumerate(mutants), key=lambda pair: -pair[1].start):
        text, end = sources[mutant.path], mutant.start + len(mutant.original)
        switch = f"(isMutant({number}) ? ({mutant.changed}) : ({mutant.original}))"
        sources[mutant.path] = text[: mutant.start] + switch + text[end:]
    sources["Sources/Engine/TenonCore/Mutants.swift"] = SWITCH
    files |= {path: text.encode() for path, text in sources.items()}

    # Unchanged files keep their times, so that the build can continue.
    tree, is_changed = work / "tree", False
    for old in [*tree.glob("Sources/**/*.swift"), *tree.glob("Tests/**/*.swift")]:
        if str(old.relative_to(tree)) not in files:
            old.unlink()
    for path, data in files.items():
        if not (copy := tree / path).exists() or copy.read_bytes() != data:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(data)
            copy.chmod((root / path).stat().st_mode if path in listed else 0o644)
            is_changed |= path.endswith(".swift")
    if is_changed:
        (work / "progress.json").unlink(missing_ok=True)
    rows = [vars(mutant) | {"name": mutant.name()} for mutant in mutants]
    (work / "mutants.json").write_text(json.dumps(rows, indent=1))


if __name__ == "__main__":
    main()
