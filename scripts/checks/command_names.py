#!/usr/bin/env python3
"""command_names.py ROOT: refuses new comparisons of command names outside pkg/redis.

Facts about a command belong in its row of the command table. A list of names elsewhere is easily missed when a command is added.
"""

import pathlib
import re
import sys

# The number of comparisons that each file still has. Most choose the function that implements a command. Do not raise these numbers.
REMAINING = {
    "pkg/backup/find.cc": 4,
    "pkg/exec/commands/internal_commands.cc": 1,
    "pkg/exec/commands/publish.cc": 1,
    "pkg/exec/limits/limit_commands.cc": 3,
    "pkg/exec/scripting/proxy_commands.cc": 9,
    "pkg/exec/scripting/script_host.cc": 2,
    "pkg/migrate/follow/applier.cc": 2,
    "pkg/migrate/follow/ledger_sink.cc": 1,
    "pkg/migrate/follow/stream_reader.cc": 1,
    "pkg/proxy/hot_keys/key_probe.cc": 1,
    "pkg/proxy/push/subscriber.cc": 1,
    "pkg/proxy/session/session.cc": 1,
    "pkg/proxy/session/session_diagnostics.cc": 3,
    "pkg/proxy/session/session_pubsub.cc": 2,
    "pkg/proxy/session/session_transaction.cc": 3,
    "pkg/proxy/session/session_users.cc": 4,
    "pkg/proxy/session/tracking.cc": 5,
    "pkg/proxy/session/transaction.cc": 6,
}

ROW = re.compile(r'\(\s*"([a-z][\w.|-]*)",')
ROW_NAME = r"\b\w*(?:command|row)_?(?:\(\))?(?:\.|->)name\b"
FIRST_WORD = r"\b\w+(?:\[0\]|\.front\(\))"
LITERAL = r'"([\w.|-]+)"'
# A pattern with a literal counts only if the literal is the name of a command.
COMPARISON = re.compile("|".join((
    rf"{ROW_NAME}(?:\s*[!=]=|\.(?:starts|ends)_with\()",
    rf"[!=]=\s*(?:\w+(?:\.|->))*{ROW_NAME}",
    rf"\b(?:count|find|contains|EqualsIgnoreCase|Is\w+Of)\((?:\w+,\s*)?(?:\w+(?:\.|->))*{ROW_NAME}",
    r"\b(?:EqualsIgnoreCase|Is\w+Of)\(args\[0\]",
    rf"(?:\bname|{FIRST_WORD})\s*[!=]=\s*{LITERAL}",
    rf"\b(?:EqualsIgnoreCase|Is\w+Of)\((?:name|{FIRST_WORD}),\s*\{{?{LITERAL}",
)))


def comparisons(text: str, commands: set[str]) -> list[int]:
    """Returns the line number of each comparison."""
    code = re.sub(r"(?m)(^| )// .*", "", text)
    return [code.count("\n", 0, found.start()) + 1 for found in COMPARISON.finditer(code)
            if found.lastindex is None or found[found.lastindex].lower() in commands]


def scan(root: pathlib.Path) -> dict[str, list[int]]:
    commands = {name for path in root.glob("pkg/redis/table/*") for name in ROW.findall(path.read_text())}
    sources = (path.relative_to(root).as_posix() for top in ("cmd", "pkg") for path in root.glob(f"{top}/**/*")
               if path.suffix in (".h", ".cc") and not path.stem.endswith(("_test", "_fuzz")))
    return {name: comparisons((root / name).read_text(), commands) for name in sources if not name.startswith(("pkg/redis/", "pkg/testing/"))}


def check(root: pathlib.Path, remaining: dict[str, int]) -> list[str]:
    found = scan(root)
    errors = []
    for name in sorted(found.keys() | remaining.keys()):
        lines, allowed = found.get(name, []), remaining.get(name, 0)
        if len(lines) > allowed:
            errors.append(f"{name}: compares command names in lines {lines} ({allowed} allowed); put the fact into the row: pkg/redis/table/row.h")
        elif len(lines) < allowed:
            errors.append(f"{name}: lower its number in scripts/checks/command_names.py to {len(lines)}")
    return errors


def main() -> int:
    errors = check(pathlib.Path(sys.argv[1]), REMAINING)
    print("\n".join(errors) if errors else "command names: no new comparisons outside pkg/redis")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
