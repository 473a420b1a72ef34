"""Markdown tables, and the bounds that figures are held against."""

import dataclasses

NAMES = {"kdb": "ERaftKDB", "baseline": "the older build", "redis": "Redis", "kvrocks": "Kvrocks"}


@dataclasses.dataclass(frozen=True)
class Target:
    """A figure's bounds. `most`: they are upper bounds, else lower ones."""

    must: float | None
    aim: float | None = None
    most: bool = False

    def met(self, value, bound):
        if value is None or bound is None:
            return None
        return value <= bound if self.most else value >= bound


def ratio(value: float | None, other: float | None) -> float | None:
    return value / other if value is not None and other else None


def leader_us(run: dict | None) -> float | None:
    """Returns the CPU time that the leader, or a peer's only server, spent on a command."""
    return run["processes"][run["leader"]]["cpu_s"] / run["all_ops"] * 1e6 if run and "leader" in run else None


def number(value):
    if value is None:
        return "-"
    return f"{value:,.0f}" if value >= 999.5 else f"{value:.3g}"


def times(factor):
    return "-" if factor is None else f"{factor:.2f}x" if factor < 10 else f"{factor:,.0f}x"


def table(header, rows):
    lines = ["| " + " | ".join(header) + " |", "|" + " --- |" * len(header)]
    return lines + ["| " + " | ".join(row) + " |" for row in rows] + [""]
