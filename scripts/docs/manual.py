#!/usr/bin/env python3
"""Checks the manual against the product, or writes the manual's generated parts.

Generated: the settings and the CLI from --help, the resources' fields from manifests/crd, the commands from pkg/redis.
Checked too: the metrics that pages name, the operator's reasons, and the packages in pkg/README.md.
Only docs/compatibility.md and the changelog may name a release or a feature version below the floor.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys

import yaml  # type: ignore[import]  # Debian has no stubs for it

import manual_blocks
import metrics

TOOLS = ("kdbctl", "kdb-backup")
# A row of the table of default sizes in docs/configuration.md.
BY_MEMORY = re.compile(r"^\| `([a-z-]+)` \| \d+ %", re.MULTILINE)
REASON = re.compile(r'\b(?:Wait|Deferred|Retry|Fail)\(\s*"(\w+)"|\bProblem\{\s*"(\w+)"')
FLOOR = re.compile(r'\bkFloor\{\.meta = \d+, \.groups = (\d+), \.release = "([\d.]+)"')
# Other projects' versions, and addresses, do not begin with a lone 0.
RELEASE = re.compile(r"(?<![\d.])0\.\d+\.\d+(?!\.?\d)")
FEATURE_VERSION = re.compile(r"(?i)\b((?:below|before) )?(?:feature version|apply level)s? (\d+)")
# A row begins with its family, or with a function of its file that names the family.
COMMAND = re.compile(r'(?:\bk(\w+)\s*\.(?:Read|Write|Other)|^ {4}[A-Z][\w<>]+)\(\s*(?:"([a-z_.-]+)(?:\|([a-z-]+))?")?', re.MULTILINE)
# The families of pkg/redis/table/row.h, in the order of the manual.
FAMILIES = {"Strings": "strings", "Bitmaps": "bitmaps", "Hashes": "hashes", "Lists": "lists", "Sets": "sets",
            "SortedSets": "sorted sets", "Streams": "streams", "HyperLogLogs": "HyperLogLog", "Geo": "geo", "Documents": "JSON",
            "Generic": "keys", "Sorting": "sorting", "Transactions": "transactions", "Scripting": "scripts",
            "Channels": "pub/sub", "Connection": "connection", "Server": "server", "Cluster": "cluster"}


def help_of(program: pathlib.Path, words: list[str]) -> str:
    """Returns the same text on every machine: the program gets the default pod's memory, and none of the caller's settings."""
    environment = {name: value for name, value in os.environ.items() if name.endswith(("PATH", "SAN_OPTIONS"))}
    return subprocess.run([program, *words, "--help"], env=environment | {"KDB_MEMORY_LIMIT": "512MiB"},
                          stdout=subprocess.PIPE, text=True, check=True).stdout


def generated_blocks(root: pathlib.Path, programs: pathlib.Path) -> dict[str, dict[str, str]]:
    """Returns the blocks of each page. `programs` is the folder of the built programs."""

    def usage(command: list[str]) -> str:
        return help_of(programs / command[0], command[1:])

    by_memory = set(BY_MEMORY.findall((root / "docs/configuration.md").read_text()))
    crds = [yaml.safe_load(path.read_text())["spec"] for path in root.glob("manifests/crd/*.yaml")]
    return {
        "docs/configuration.md": manual_blocks.settings_blocks({server: usage([server]) for server in manual_blocks.SERVERS}, by_memory),
        "docs/cli.md": {tool: manual_blocks.cli_block(manual_blocks.command_sections(usage, [tool], set())) for tool in TOOLS},
        "docs/kubernetes-reference.md": manual_blocks.resource_blocks(
            {crd["names"]["kind"]: crd["versions"][0]["schema"]["openAPIV3Schema"] for crd in crds}),
    }


def update(page: pathlib.Path, blocks: dict[str, str], write: bool) -> list[str]:
    """Writes the page's blocks, or only reports that they are stale."""
    text = manual_blocks.with_blocks(page.read_text(), blocks)
    if write:
        page.write_text(text)
    return [] if text == page.read_text() else [f"docs/{page.name} is out of date: run scripts/docs/manual.py --write ."]


def commands(rows: str) -> list[tuple[str, str, str]]:
    """The family, the name and the subcommand of each row."""
    found, family = [], ""
    for named, name, subcommand in COMMAND.findall(rows):
        family = named or family
        if name:
            found.append((family, name, subcommand))
    return sorted(found)


def command_table(rows: str) -> str:
    """The commands of each family. Those with subcommands come last, each with its own."""
    found = commands(rows)
    lines = ["| family | commands |", "| --- | --- |"]
    for family, title in FAMILIES.items():
        subcommands: dict[str, list[str]] = {name: [] for of, name, _ in found if of == family}
        for of, name, subcommand in found:
            if of == family and subcommand not in ("", "help"):
                subcommands[name].append(subcommand)
        parts = [" ".join(name for name, own in subcommands.items() if not own)]
        parts += [" ".join([name, *own]) for name, own in subcommands.items() if own]
        if subcommands:
            lines.append(f"| {title} | {', '.join(part for part in parts if part).upper()} |")
    return "\n".join(lines)


def with_command_table(page: str, rows: str) -> str:
    """Replaces the page's first table."""
    before, _, rest = page.partition("\n\n|")
    return f"{before}\n\n{command_table(rows)}\n\n" + rest.partition("\n\n")[2]


def check_commands(page: str, rows: str) -> list[str]:
    unlisted = sorted({family for family, _, _ in commands(rows)} - FAMILIES.keys())
    errors = [f"scripts/docs/manual.py: FAMILIES lacks {family}" for family in unlisted]
    if with_command_table(page, rows) != page:
        errors.append("docs/commands.md: its table is out of date: run scripts/docs/manual.py --write .")
    return errors


def check_metrics(page: str, listing: str) -> list[str]:
    """`kdb_raft_*` stands for all that begin so. Prometheus writes the label kdb.eraft.io/group with underscores."""
    real = re.findall(r"^kdb_\w+", listing, re.MULTILINE)
    real += [metric + series for metric in real for series in ("_bucket", "_count", "_sum")]  # of histograms
    page = re.sub(r"<!--.*?-->", "", page)  # the markers of docs/metrics.md name prefixes
    return [f"{name}: no such metric" for name in sorted(set(re.findall(r"\bkdb_(?!eraft_io_)\w+\*?", page)))
            if not any(metric.startswith(name[:-1]) if name.endswith("*") else metric == name for metric in real)]


def check_reasons(page: str, sources: str) -> list[str]:
    """Compares the page's table of reasons with those that the operator's conditions can have."""
    table = "\n".join(rest.partition("\n\n")[0] for rest in page.split("| reason |")[1:])
    told = {reason for cell in re.findall(r"^\| ([A-Z][^|]*) \|", table, re.MULTILINE) for reason in cell.split(", ")}
    used = {name for pair in REASON.findall(sources) for name in pair if name}
    literals = set(re.findall(r'"(\w+)"', sources))
    return ([f"docs/kubernetes-reference.md: lacks the reason {name}" for name in sorted(used - told)]
            + [f"docs/kubernetes-reference.md: there is no reason {name}" for name in sorted(told - literals)])


def check_floor(page: str, header: str) -> list[str]:
    """Finds the releases and feature versions below the floor. `header` is pkg/shard/feature_versions.h."""
    floor = FLOOR.search(header)
    if not floor:
        raise ValueError("cannot read kFloor in pkg/shard/feature_versions.h")

    def numbers(release: str) -> list[int]:
        return [int(number) for number in release.split(".")]

    text = re.sub(r"\]\([^)]*\)", "", page)  # the text of a link goes on after its target
    old = [release for release in RELEASE.findall(text) if numbers(release) < numbers(floor[2])]
    old += [found[0] for found in FEATURE_VERSION.finditer(text) if int(found[2]) - bool(found[1]) < int(floor[1])]
    return [f'"{words}" is below the floor: delete it, or move it to docs/compatibility.md' for words in old]


def first_table(page: str) -> list[list[str]]:
    """The cells of each row below the heading."""
    rows = page.partition("\n\n|")[2].partition("\n\n")[0].splitlines()[2:]
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in rows]


def differences(where: str, real: set[str], told: set[str]) -> list[str]:
    return [f"{where}: lacks {name}" for name in sorted(real - told)] + [f"{where}: there is no {name}" for name in sorted(told - real)]


def check_packages(pkg: pathlib.Path) -> list[str]:
    """Compares the table in pkg/README.md with the folders that have a CMakeLists.txt. pkg/testing has a page for its own."""
    folders = [path.parent.relative_to(pkg) for path in pkg.glob("*/**/CMakeLists.txt")]
    real = {folder.as_posix() for folder in folders if folder.parts[0] != "testing"}
    told = {row[1].removeprefix("[").partition("]")[0] for row in first_table((pkg / "README.md").read_text())}
    return differences("pkg/README.md", real, told)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="write the generated parts first")
    parser.add_argument("root", type=pathlib.Path, help="the repository")
    parser.add_argument("programs", type=pathlib.Path, nargs="?", help="the folder of the programs; by default ROOT/build/release/bin")
    options = parser.parse_args()
    root, programs = options.root, options.programs or options.root / "build/release/bin"
    if missing := [name for name in (*manual_blocks.SERVERS, *TOOLS) if not (programs / name).exists()]:
        parser.error(f"{programs} lacks {', '.join(missing)}: run `make build`")
    rows = "".join(path.read_text() for path in sorted(root.glob("pkg/redis/**/*_commands.cc")))
    commands = root / "docs/commands.md"
    if options.write:
        commands.write_text(with_command_table(commands.read_text(), rows))
    errors = check_commands(commands.read_text(), rows)
    for name, blocks in generated_blocks(root, programs).items():
        errors += update(root / name, blocks, options.write)
    sources = "".join(path.read_text() for path in sorted(root.glob("operator/*/**/*.[ch]*"))
                      if "_test." not in path.name and path.parent.name != "simulation")
    errors += check_reasons((root / "docs/kubernetes-reference.md").read_text(), sources)
    listing = "\n".join(metrics.registered(root)[0])
    for page in sorted((root / "docs").glob("*.md")):
        errors += [f"docs/{page.name}: {error}" for error in check_metrics(page.read_text(), listing)]
    header = (root / "pkg/shard/feature_versions.h").read_text()
    for page in (root / "README.md", root / "SECURITY.md", *sorted((root / "docs").glob("*.md"))):
        if page.name != "compatibility.md":
            errors += [f"{page.relative_to(root)}: {error}" for error in check_floor(page.read_text(), header)]
    errors += check_packages(root / "pkg")
    print("\n".join(errors) if errors else "manual: its settings, CLI, fields, commands, metrics, reasons and packages are the product's")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
