#!/usr/bin/env python3
"""links.py ROOT [PAGE...]: checks that relative links in Markdown pages lead to a file, and to a heading if they name one.

A PAGE is a file or folder below ROOT; by default all pages are checked, but for those in ROOT/build.
The script also checks the pages that messages, alerts and units name.
"""

import pathlib
import re
import sys
from collections.abc import Iterator

FENCE = re.compile(r"^ *(```|~~~).*?^ *\1[^\n]*$", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"(`+)(?!`).+?(?<!`)\1(?!`)")
LINK = re.compile(r"\]\(\s*<?([^)\s>]+)[^)]*\)|^ *\[[^\]]+\]: *<?([^\s>]+)", re.MULTILINE)
HEADING = re.compile(r"^#{1,6} +(.+?) *#*$", re.MULTILINE)
EXTERNAL = re.compile(r"[a-z][a-z0-9+.-]*:", re.IGNORECASE)
NAMED_PAGE = re.compile(r"\bdocs/[a-z-]+\.md(?:#[\w-]+)?")
# Users see the text of these files, except for comments in C++.
SOURCES = ("cmd/**/*", "pkg/**/*.cc", "pkg/**/*.h", "operator/**/*.cc", "operator/**/*.h", "charts/eraftkdb*/**/*", "manifests/**/*.yaml",
           "cmake/packaging/*", "scripts/**/*.sh", "compose*.yaml", "Dockerfile", "Makefile")


def links(text: str) -> Iterator[str]:
    """The targets of links within this repository, without what code shows."""
    for match in LINK.finditer(CODE.sub("", FENCE.sub("", text))):
        target = match[1] or match[2]
        if not EXTERNAL.match(target):
            yield target


def anchors(text: str) -> set[str]:
    """What GitHub calls the headings."""
    found: set[str] = set()
    for heading in HEADING.findall(FENCE.sub("", text)):
        words = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading)
        name = re.sub(r"[^\w\- ]", "", words.lower()).replace(" ", "-")
        repeated = sum(1 for other in found if re.fullmatch(re.escape(name) + r"(-\d+)?", other))
        found.add(f"{name}-{repeated}" if name in found else name)
    return found


def fault(page: pathlib.Path, target: str) -> str | None:
    """What is wrong with a link of `page`, or None."""
    path, _, anchor = target.partition("#")
    file = page.parent / path if path else page
    if not file.exists():
        return "no such file"
    if anchor and file.suffix == ".md" and anchor not in anchors(file.read_text()):
        return "no such heading"
    return None


def pages(root: pathlib.Path, chosen: list[str]) -> Iterator[pathlib.Path]:
    for start in [root / name for name in chosen] or [root]:
        for page in sorted(start.rglob("*.md")) if start.is_dir() else [start]:
            if page.relative_to(root).parts[0] != "build":
                yield page


def check(root: pathlib.Path, chosen: list[str]) -> tuple[int, list[str]]:
    """How many links there are, and those that lead nowhere."""
    count, errors = 0, []
    for page in pages(root, chosen):
        for target in links(page.read_text()):
            count += 1
            why = fault(page, target)
            if why:
                errors.append(f"{page.relative_to(root)}: {target}: {why}")
    return count, errors


def named_pages(file: pathlib.Path) -> list[str]:
    """Returns the manual's pages that a file names, with their anchors."""
    text = file.read_text(errors="replace")
    if file.suffix in (".cc", ".h"):
        text = re.sub(r'"\s*\n\s*"|(?<!\S)//.*', "", text)  # joins the parts of a string, and drops comments
    return NAMED_PAGE.findall(text)


def check_messages(root: pathlib.Path) -> list[str]:
    files = [file for pattern in SOURCES for file in sorted(root.glob(pattern)) if file.is_file()]
    return [f"{file}: {target}: {why}" for file in files for target in named_pages(file) if (why := fault(root / "README.md", target))]


def main() -> int:
    count, errors = check(pathlib.Path(sys.argv[1]), sys.argv[2:])
    errors += check_messages(pathlib.Path(sys.argv[1]))
    if not count:
        errors.append(f"{sys.argv[1]}: no page with a link")
    print("\n".join(errors) if errors else f"links: {count} lead somewhere")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
