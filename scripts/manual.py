#!/usr/bin/env python3
"""manual.py ROOT PROGRAM...: checks the tables of docs/ against the product: settings and their defaults against the --help of
the servers, commands against the rows in pkg/redis. Metrics that a page names must be in pkg/obs/metrics.txt, and
reasons of conditions in the operator. docs/operations.md must list every command of kdbctl, and pkg/README.md every package.

manual.py --write ROOT: writes the table of commands into docs/commands.md.
"""

import pathlib
import re
import subprocess
import sys

OPTION = re.compile(r"^ +--([a-z-]+) +(.*)$", re.MULTILINE)
NOT_SETTINGS = {"help", "version", "config"}
ROW = re.compile(r"^\| ([^|]+?) \| ([^|]*?) \|", re.MULTILINE)
NO_DEFAULT = {"none", "(required)", "false"}  # --help shows no default for a switch that is off
REASON = re.compile(r'\b(?:Wait|Deferred|Retry|Fail)\(\s*"(\w+)"|\bProblem\{\s*"(\w+)"')
# A row begins with its family, or with a function of its file that names the family.
COMMAND = re.compile(r'(?:\bk(\w+)\s*\.(?:Read|Write|Other)|^ {4}[A-Z][\w<>]+)\(\s*(?:"([a-z_-]+)(?:\|([a-z-]+))?")?', re.MULTILINE)
# The families of pkg/redis/table/row.h, in the order of the manual.
FAMILIES = {"Strings": "strings", "Bitmaps": "bitmaps", "Hashes": "hashes", "Lists": "lists", "Sets": "sets",
            "SortedSets": "sorted sets", "Streams": "streams", "HyperLogLogs": "HyperLogLog", "Geo": "geo",
            "Generic": "keys", "Sorting": "sorting", "Transactions": "transactions", "Scripting": "scripts",
            "Channels": "pub/sub", "Connection": "connection", "Server": "server", "Cluster": "cluster"}


def help_of(program: pathlib.Path) -> str:
    return subprocess.run([program, "--help"], capture_output=True, text=True, check=True).stdout


def settings(program: pathlib.Path) -> dict[str, str]:
    """Name -> default, as --help shows them."""
    found = {}
    for name, words in OPTION.findall(help_of(program)):
        default = re.search(r" \[([^\]]*)\]$", words)
        found[name] = default[1] if default else ""
    return {name: default for name, default in found.items() if name not in NOT_SETTINGS}


def default_of(cell: str, place: int, server: str) -> str:
    """Of the setting at `place` of its row: "a, b" has one for each, "kv a, meta b" one for each server."""
    own = re.search(rf"\b{server} ([^\s,]+)", cell)
    value = own[1] if own else cell.split(", ")[place if ", " in cell else 0]
    hours = re.fullmatch(r"(\d+)h", value)
    return "" if value in NO_DEFAULT else f"{int(hours[1]) * 3600}s" if hours else value


def documented(page: str, program: str) -> dict[str, str]:
    """As settings(), by the sections of the page that are about the program. A share of the machine's memory ends with %."""
    found = {}
    for section in page.split("\n## ")[1:]:
        heading = section.partition("\n")[0]
        if heading != "All servers" and program not in heading.split(" and "):
            continue
        for names, cell in ROW.findall(section):
            for place, name in enumerate(names.split(", ")):
                found[name] = default_of(cell, place, program.removeprefix("kdb-"))
    return {name: default for name, default in found.items() if name not in ("setting", "---")}


def check_settings(page: str, program: pathlib.Path) -> list[str]:
    real, told = settings(program), documented(page, program.name)
    where = f"docs/configuration.md: {program.name}"
    return (differences(where, set(real), set(told))
            + [f"{where}: {name} is {real[name] or 'empty'} by default, not {told[name] or 'empty'}"
               for name in sorted(real.keys() & told.keys()) if real[name] != told[name] and not told[name].endswith(" %")])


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
    errors = [f"scripts/manual.py: FAMILIES lacks {family}" for family in unlisted]
    if with_command_table(page, rows) != page:
        errors.append("docs/commands.md: its table is out of date: run scripts/manual.py --write .")
    return errors


def check_metrics(page: str, listing: str) -> list[str]:
    """`kdb_raft_*` stands for all that begin so. Prometheus writes the label kdb.eraft.io/group with underscores."""
    real = re.findall(r"^kdb_\w+", listing, re.MULTILINE)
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


def first_table(page: str) -> list[list[str]]:
    """The cells of each row below the heading."""
    rows = page.partition("\n\n|")[2].partition("\n\n")[0].splitlines()[2:]
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in rows]


def differences(where: str, real: set[str], told: set[str]) -> list[str]:
    return [f"{where}: lacks {name}" for name in sorted(real - told)] + [f"{where}: there is no {name}" for name in sorted(told - real)]


def check_kdbctl(page: str, usage: str) -> list[str]:
    """Compares the first column of the page's first table with the subcommands in `usage`, the output of --help."""
    real = set(re.findall(r"^  ([a-z][a-z-]*)", usage.partition("\nSubcommands:")[2], re.MULTILINE))
    told = {name for row in first_table(page) for name in re.findall(r"`(?:kdbctl )?([a-z-]+)[^`]*`", row[0])}
    return differences("docs/operations.md: kdbctl", real, told)


def check_packages(pkg: pathlib.Path) -> list[str]:
    """Compares the table in pkg/README.md with the folders that have a CMakeLists.txt. pkg/testing has a page for its own."""
    folders = [path.parent.relative_to(pkg) for path in pkg.glob("*/**/CMakeLists.txt")]
    real = {folder.as_posix() for folder in folders if folder.parts[0] != "testing"}
    told = {row[1].removeprefix("[").partition("]")[0] for row in first_table((pkg / "README.md").read_text())}
    return differences("pkg/README.md", real, told)


def main() -> int:
    writes = sys.argv[1] == "--write"
    root = pathlib.Path(sys.argv[2 if writes else 1])
    rows = "".join(path.read_text() for path in sorted(root.glob("pkg/redis/**/*_commands.cc")))
    commands = root / "docs/commands.md"
    if writes:
        commands.write_text(with_command_table(commands.read_text(), rows))
        return 0
    errors = check_commands(commands.read_text(), rows)
    sources = "".join(path.read_text() for path in sorted(root.glob("operator/*/**/*.[ch]*"))
                      if "_test." not in path.name and path.parent.name != "simulation")
    errors += check_reasons((root / "docs/kubernetes-reference.md").read_text(), sources)
    listing = (root / "pkg/obs/metrics.txt").read_text()
    for page in sorted((root / "docs").glob("*.md")):
        errors += [f"docs/{page.name}: {error}" for error in check_metrics(page.read_text(), listing)]
    errors += check_packages(root / "pkg")
    for program in map(pathlib.Path, sys.argv[2:]):
        if program.name == "kdbctl":
            errors += check_kdbctl((root / "docs/operations.md").read_text(), help_of(program))
        else:
            errors += check_settings((root / "docs/configuration.md").read_text(), program)
    print("\n".join(errors) if errors else "manual: its settings, commands, metrics, reasons and packages are the product's")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
