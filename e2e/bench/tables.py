"""Markdown tables, and the bounds that figures are held against."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Target:
    """A figure's bounds. `most`: they are upper bounds, else lower ones."""

    must: float
    aim: float = None
    most: bool = False

    def met(self, value, bound):
        if value is None or bound is None:
            return None
        return value <= bound if self.most else value >= bound


def number(value):
    if value is None:
        return "-"
    return f"{value:,.0f}" if value >= 999.5 else f"{value:.3g}"


def times(ratio):
    return "-" if ratio is None else f"{ratio:.2f}x" if ratio < 10 else f"{ratio:,.0f}x"


def table(header, rows):
    lines = ["| " + " | ".join(header) + " |", "|" + " --- |" * len(header)]
    return lines + ["| " + " | ".join(row) + " |" for row in rows] + [""]
