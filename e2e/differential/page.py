"""Reads docs/differences.md. A comparison with Redis may excuse only what that page lists."""

import functools
import pathlib
import re
from typing import TypeVar

PAGE = pathlib.Path(__file__).parents[2] / "docs/differences.md"
Excuse = TypeVar("Excuse")


@functools.cache
def rows() -> dict[str, str]:
    """Returns the text of each row, by its title."""
    return dict(re.findall(r"^\| \*\*(.+?)\*\* \| (.*)$", PAGE.read_text(encoding="utf-8"), re.MULTILINE))


def listed(title: str, excuse: Excuse) -> Excuse:
    """Returns `excuse`, which stands for the difference in the row with this title."""
    if title not in rows():
        raise LookupError(f"{PAGE.name} has no row {title!r}")
    return excuse
