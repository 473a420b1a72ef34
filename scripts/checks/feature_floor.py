#!/usr/bin/env python3
"""feature_floor.py ROOT: outside apply and replay, refuses comparisons with feature versions that every serving group has.

A leader raises its group to the floor before it serves (pkg/shard/feature_versions.h). A branch for a lower version would serve only
releases that are no longer supported. When the floor rises, this check lists the branches to delete.
"""

import pathlib
import re
import sys

FLOOR_HEADER = "pkg/shard/feature_versions.h"
# Old log entries keep their results, and an archive replays at its own version. So these paths know every version.
APPLY_AND_REPLAY = (
    "pkg/exec/", "pkg/kv/", "pkg/redis/", "pkg/script/", "pkg/wire/",  # a shard group's apply, its parsers and its formats
    "pkg/meta/catalog_rules.cc",  # meta's apply
    "pkg/backup/restore/log_applier.cc", "pkg/backup/restore/replay.cc",  # the replay of an archive
    "pkg/backup/standby/mirror.cc", "pkg/backup/take/archiver.cc",  # they judge the version of an archive's recovery points
)
# The constants in these folders are versions of meta. All others are versions of shard groups.
META_FOLDERS = ("pkg/meta/", "pkg/shard/")

FLOOR = re.compile(r"\bkFloor\{\.meta = (\d+), \.groups = (\d+),")
CONSTANT = re.compile(r"\bconstexpr uint32_t (k\w+Level) = (\d+);")
COMMENT_OR_STRING = re.compile(r"""//.*|/\*(?s:.*?)\*/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\]|\\.)'""")
# clang-format puts spaces around a comparison, but not around the brackets of a template.
COMPARES = r"\s(?:[<>]=?|[!=]=)\s+"
# A plain `level` is not among these: RocksDB, Lua and the log have levels too.
VERSION = r"(?:\b\w*(?:apply_level|feature_version|known_level)_?(?:\(\))?|\bLevelOf\([\w.>()-]*\)|(?:view|\))(?:\.|->)level)"


def product_files(root: pathlib.Path) -> dict[str, str]:
    """Returns the code of each file by its path. Comments and strings are gone, but lines keep their numbers."""
    paths = (path.relative_to(root) for top in ("cmd", "operator", "pkg") for path in sorted(root.glob(f"{top}/**/*")))
    return {path.as_posix(): COMMENT_OR_STRING.sub(lambda found: "\n" * found[0].count("\n"), (root / path).read_text()) for path in paths
            if path.suffix in (".h", ".cc") and not path.stem.endswith(("_test", "_fuzz")) and not {"testing", "simulation"} & set(path.parts)}


def old_constants(files: dict[str, str], meta_floor: int, groups_floor: int) -> set[str]:
    """Returns the headers' constants for the versions up to the floor."""
    return {name for path, code in files.items() if path.endswith(".h") for name, version in CONSTANT.findall(code)
            if int(version) <= (meta_floor if path.startswith(META_FOLDERS) else groups_floor)}


def comparisons(code: str, constants: set[str], floor: int) -> list[tuple[int, str]]:
    """Returns the line and the version of each comparison. The number 0 is allowed, because it stands for an unknown version."""
    if "evel" not in code and "feature_version" not in code:
        return []  # most files; the search below is slow
    aliases = {alias for alias, name in re.findall(r"\bconstexpr \w+ (\w+) =\s+(?:\w+::)*(\w+);", code) if name in constants}
    constant = rf"(?:\w+::)*\b({'|'.join(sorted(constants | aliases))})\b"
    number = rf"\b({'|'.join(str(version) for version in range(1, floor + 1))})[uU]?\b"
    forms = (COMPARES + constant, constant + COMPARES, rf"(?:Below|Above|AtLeast)\((?:[^(),]*,\s*)*{constant}",
             VERSION + COMPARES + number, rf"{number}{COMPARES}[\w.>()-]*?{VERSION}")
    return [(code.count("\n", 0, found.start(found.lastindex or 0)) + 1, found[found.lastindex or 0]) for found in re.finditer("|".join(forms), code)]


def check(root: pathlib.Path, exempt: tuple[str, ...]) -> list[str]:
    files = product_files(root)
    floor = FLOOR.search(files.get(FLOOR_HEADER, ""))
    if not floor:
        return [f"{FLOOR_HEADER}: cannot read kFloor"]
    constants = old_constants(files, int(floor[1]), int(floor[2]))
    if not constants:
        return ["no header defines a feature version up to the floor"]
    errors = [f"scripts/checks/feature_floor.py: there is no {path}" for path in exempt if not (root / path).exists()]
    return errors + [f"{path}:{line}: compares with feature version {version}, which every serving group has; delete the older branch"
                     for path, code in files.items() if not path.startswith(exempt)
                     for line, version in comparisons(code, constants, int(floor[2]))]


def main() -> int:
    errors = check(pathlib.Path(sys.argv[1]), APPLY_AND_REPLAY)
    print("\n".join(errors) if errors else "feature floor: only apply and replay compare with older versions")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
