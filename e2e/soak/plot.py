"""Draws each figure over the cycles, as SVG."""

import html
from collections.abc import Sequence

from e2e.soak import verdict

_COLUMNS, _WIDTH, _HEIGHT = 2, 380, 160  # of a panel
_LEFT, _RIGHT, _TOP, _BOTTOM = 60, 360, 35, 130  # of its axes
_STYLE = """
text { font: 12px system-ui, sans-serif; fill: #1f2328 } path, polyline { fill: none; stroke: #818b98 }
.flat { stroke: #0969da; stroke-width: 2 } .grown { stroke: #d1242f; stroke-width: 2 } .limit { stroke-dasharray: 4 }
"""


def _text(x: float, y: float, words: str, anchor: str = "end") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'


def _panel(title: str, values: Sequence[float]) -> str:
    limit = verdict.ceiling(values)
    top = max(*values, limit or 0) or 1
    step, scale = (_RIGHT - _LEFT) / max(1, len(values) - 1), (_BOTTOM - _TOP) / top
    points = " ".join(f"{_LEFT + n * step:.1f},{_BOTTOM - value * scale:.1f}" for n, value in enumerate(values))
    shapes = [_text(_LEFT, _TOP - 12, title, "start"), _text(_LEFT - 6, _TOP + 4, f"{top:,.1f}"), _text(_LEFT - 6, _BOTTOM, "0"),
              _text(_LEFT, _BOTTOM + 16, "1", "start"), _text(_RIGHT, _BOTTOM + 16, f"cycle {len(values)}"),
              f'<path d="M{_LEFT},{_TOP} V{_BOTTOM} H{_RIGHT}"/>',
              f'<polyline class="{"grown" if verdict.has_grown(values) else "flat"}" points="{points}"/>']
    if limit is not None:
        shapes.append(f'<path class="limit" d="M{_LEFT},{_BOTTOM - limit * scale:.1f} H{_RIGHT}"/>')
    return "\n".join(shapes)


def svg(series: verdict.Series) -> str:
    """A dashed line marks a figure's limit, and a figure that has grown is red."""
    panels = [f'<g transform="translate({n % _COLUMNS * _WIDTH},{n // _COLUMNS * _HEIGHT})">{_panel(title, values)}</g>'
              for n, (title, values) in enumerate(series.items())]
    rows = (len(panels) + _COLUMNS - 1) // _COLUMNS
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{_COLUMNS * _WIDTH}" height="{rows * _HEIGHT}">',
                      f'<style>{_STYLE}</style><rect width="100%" height="100%" fill="white"/>', *panels, "</svg>\n"])
