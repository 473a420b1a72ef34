"""Checks that every name in the previous release's manual still exists: python3 -m e2e.releases.names SOURCE_DIR PROGRAM_DIR

A name may leave names.txt together with its upgrade step in CHANGELOG.md.

With --add, that tree becomes the previous release: names.txt gets the names that its manual shows, and its JSON keys.
"""

import argparse
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import yaml

RELEASED = pathlib.Path(__file__).with_name("names.txt")
PROGRAMS = ("kdb-kv", "kdb-meta", "kdb-proxy", "kdb-operator", "kdbctl", "kdb-backup")
# The kind of a name, the files that define such names, and a pattern for the definition.
DEFINITIONS = (("metric", "docs/metrics.md", r"^\| `(kdb_\w+)"),
               ("alert", "charts/eraftkdb-operator/files/alerts.yaml", r"- alert: (\w+)"),
               ("make", "Makefile", r"^([a-z0-9-]+):.*## "))
# The same for names that only the product's sources list. The files are patterns, and leave out tests.
JSON_KEY = r'(?<!IsMember\()\{"([a-z][a-z_0-9]*)",|\["([a-z][a-z_0-9]*)"\]'
LITERALS = (("json kdbctl", ("pkg/ctl/**/*.cc", "cmd/kdbctl/*.cc"), JSON_KEY),
            ("json kdb-backup", ("cmd/kdb-backup/*.cc",), JSON_KEY),
            ("json log", ("pkg/obs/log.cc",), r'[{,]"(\w+)":'),
            ("variable", ("pkg/**/*.cc", "pkg/**/*.h", "cmd/**/*.cc", "operator/**/*.cc"), r'"(?!KDB_MUTANT)((?:KDB|AWS)_[A-Z0-9_]*[A-Z0-9])"'),
            ("variable of Redis's images", ("pkg/ctl/standalone/image_variables.cc",), r'setting [!=]= "([A-Z_]+)"'),
            ("event", ("operator/controller/events.cc",), r'(?:(?:true|false),\s*(?:\w+ \? )?|" : )"(?!Normal)([A-Z]\w+)"'))


def command_line(programs: pathlib.Path, words: list[str]) -> Iterator[str]:
    """Yields the command, its flags, its variables and its subcommands, as --help lists them."""
    text = subprocess.run([programs / words[0], *words[1:], "--help"], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False).stdout
    if words[1:] and not re.search(rf"(?i)usage:\s.*{re.escape(' '.join(words[1:]))}\b", text):
        return  # the last word began a line of prose
    command = " ".join(words)
    yield command
    for spellings in re.findall(r"(?m)^ {1,6}((?:--?[a-z][\w-]*,? ?)+)", text):
        yield from (f"{command} {flag}" for flag in re.findall(r"[\w-]+", spellings))
    yield from (f"variable {name}" for name in re.findall(r"\bKDB_[A-Z0-9_]*[A-Z0-9]\b", text))
    for word in set(re.findall(r"(?m)^  ([a-z][a-z-]*)(?:  |$)", text)) - set(words):
        yield from command_line(programs, [*words, word])


def paths(prefix: str, values: Any) -> Iterator[str]:
    for name, value in values.items() if isinstance(values, dict) else ():
        yield prefix + name
        yield from paths(f"{prefix}{name}.", value)


def fields(schema: dict[str, Any]) -> dict[str, Any]:
    return {name: fields(field) for name, field in schema.get("items", schema).get("properties", {}).items()}


def literals(root: pathlib.Path, files: tuple[str, ...], pattern: str) -> Iterator[str]:
    for path in (path for glob in files for path in root.glob(glob)):
        text = path.read_text()
        is_test = re.search(r"_(test|fuzz)\.|test_util|(^|/)(testing|simulation)/", str(path.relative_to(root)))
        # Braces and brackets hold JSON keys only in the files that use the JSON library.
        if not is_test and (pattern != JSON_KEY or "nlohmann" in text):
            yield from (match[match.lastindex or 0] for match in re.finditer(pattern, text))


def conditions(root: pathlib.Path) -> Iterator[str]:
    """Yields the conditions and the reasons in the manual's tables, which scripts/docs/manual.py compares with the operator's sources."""
    page = (root / "docs/kubernetes-reference.md").read_text()
    for kind, rows in re.findall(r"(?m)^\| (condition|reason) \|.*\n((?:\|.*\n)+)", page):
        yield from (f"{kind} {name}" for cell in re.findall(r"(?m)^\| ([A-Z][^|]*) \|", rows) for name in cell.split(", "))


def names(root: pathlib.Path, programs: pathlib.Path) -> Iterator[str]:
    for program in PROGRAMS:
        yield from command_line(programs, [program])
    for kind, source, pattern in DEFINITIONS:
        yield from (f"{kind} {name}" for name in re.findall(pattern, (root / source).read_text(), re.MULTILINE))
    for kind, files, pattern in LITERALS:
        yield from (f"{kind} {name}" for name in literals(root, files, pattern))
    yield from conditions(root)
    for path in root.glob("proto/*.proto"):
        for service, body in re.findall(r"(?ms)^service (\w+) \{(.*?)^\}", path.read_text()):
            yield from (f"rpc {service}.{call}" for call in re.findall(r"(?m)^ +rpc (\w+)", body))
    for path in root.glob("charts/*/values.yaml"):
        yield from paths(f"chart {path.parent.name} ", yaml.safe_load(path.read_text()))
    for path in root.glob("charts/*/values.schema.json"):
        yield from paths(f"chart {path.parent.name} ", fields(yaml.safe_load(path.read_text())))
    for path in root.glob("manifests/crd/*.yaml"):
        resource = yaml.safe_load(path.read_text())["spec"]
        for version in resource["versions"]:
            yield from paths(f"{resource['names']['kind']} ", fields(version["schema"]["openAPIV3Schema"]))


def is_shown(name: str, manual: str) -> bool:
    """Whether the manual shows the name. In doubt it does: a field counts by the last part of its path, and a flag with any command."""
    kind, last = name.split()[0], name.split()[-1]
    if kind == "json":
        return True  # the manual tells scripts to use JSON output, but does not list its keys
    if name.startswith("variable of Redis's images"):
        return True  # the manual abbreviates them
    if kind == "rpc":
        return last.startswith("KV.")  # the manual links to proto/kv.proto, and to no other service
    if kind == "metric":
        return bool(re.search(rf"(?m)^\| `{last}` \|(?!.*\*\*Unstable\*\*)", manual))
    if kind in PROGRAMS and last.startswith("-"):
        spellings = [last, f"`{last.lstrip('-')}`"]  # a server's flags are shown as settings
    elif kind in (*PROGRAMS, "make"):
        spellings = [name]
    else:
        spellings = [last.rpartition(".")[2]]
    return any(re.search(rf"(?<![\w-]){re.escape(spelling)}(?![\w-])", manual) for spelling in spellings if spelling in manual)


def promised(root: pathlib.Path, present: set[str]) -> set[str]:
    manual = "\n".join(page.read_text() for page in (root / "README.md", *root.glob("docs/*.md")))
    return {name for name in present if is_shown(name, manual)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", type=pathlib.Path)
    parser.add_argument("programs", type=pathlib.Path)
    parser.add_argument("--add", action="store_true")
    args = parser.parse_args()
    released, present = set(RELEASED.read_text().splitlines()), set(names(args.root, args.programs))
    if args.add:
        kept = promised(args.root, present)
        RELEASED.write_text("".join(f"{name}\n" for name in sorted(kept)))
        if left := sorted(released - kept):
            print("\n  ".join(["these names left the list, because the manual no longer promises them; check CHANGELOG.md:", *left]))
    elif missing := sorted(released - present):
        sys.exit("\n  ".join(["these released names no longer exist; restore each, or take it out of names.txt with a step in CHANGELOG.md:", *missing]))


if __name__ == "__main__":
    main()
