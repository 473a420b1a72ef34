"""A bar chart of ratios, as SVG. It has its own background, so it is readable on any page, and it follows the reader's colour scheme."""

import html
import math

_WIDTH, _LABELS, _RIGHT = 760, 230, 50
_TOP, _BOTTOM = 58, 30
_ROW, _BAR, _THIN_BAR = 26, 12, 6
_STEP = 0.25  # of the axis
_LONGEST = 1.5  # a longer bar is cut, so that it does not squeeze the others
_STYLE = """
text { font: 12px system-ui, sans-serif; fill: #1f2328 }
.page { fill: #ffffff } .grid { stroke: #d1d9e0 } .one { stroke: #1f2328 } .ours { fill: #0969da } .peer { fill: #bc4c00 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .page { fill: #0d1117 } .grid { stroke: #3d444d } .one { stroke: #e6edf3 } .ours { fill: #58a6ff } .peer { fill: #f0883e }
}
"""


def _text(x, y, words, anchor="start"):
    return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}">{html.escape(words, quote=False)}</text>'


def _bar(kind, x, y, width, height):
    return f'<rect class="{kind}" x="{x}" y="{y}" width="{width:.1f}" height="{height}"/>'


def _axis(end, scale, bottom):
    shapes = []
    for ratio in (n * _STEP for n in range(round(end / _STEP) + 1)):
        x = _LABELS + ratio * scale
        shapes += [f'<line class="{"one" if ratio == 1 else "grid"}" x1="{x:.0f}" y1="{_TOP - 4}" x2="{x:.0f}" y2="{bottom}"/>',
                   _text(x, bottom + 16, f"{ratio:g}", "middle")]
    return shapes


def _row(y, scale, label, ours, peer):
    shapes = [_text(_LABELS - 8, y + 14, label, "end")]
    for kind, top, height, ratio in (("ours", y + 2, _BAR, ours), ("peer", y + 3 + _BAR, _THIN_BAR, peer)):
        if ratio is not None:
            shapes.append(_bar(kind, _LABELS, top, min(ratio, _LONGEST) * scale, height))
            if ratio > _LONGEST:
                shapes.append(_text(_LABELS + _LONGEST * scale + 4, top + height, f"{ratio:.1f}"))
    return shapes


def svg(title, names, rows):
    """`rows` are (label, our ratio, the peer's ratio or None). `names` are ours and the peer's."""
    ratios = [ratio for _, *pair in rows for ratio in pair if ratio is not None]
    end = min(math.ceil(max(1, *ratios) / _STEP) * _STEP, _LONGEST)
    scale, bottom = (_WIDTH - _LABELS - _RIGHT) / end, _TOP + _ROW * len(rows)
    described = "; ".join(f"{label}: {ours:.2f}" + ("" if peer is None else f", {names[1]} {peer:.2f}") for label, ours, peer in rows)
    shapes = [f'<svg xmlns="http://www.w3.org/2000/svg" role="img" width="{_WIDTH}" viewBox="0 0 {_WIDTH} {bottom + _BOTTOM}">',
              f"<title>{html.escape(title)}</title>", f"<desc>{html.escape(described)}</desc>", f"<style>{_STYLE}</style>",
              _bar("page", 0, 0, _WIDTH, bottom + _BOTTOM), _text(_LABELS, 20, title),
              _bar("ours", _LABELS, 31, 20, _BAR), _text(_LABELS + 26, 41, names[0])]
    if any(peer is not None for *_, peer in rows):
        shapes += [_bar("peer", _LABELS + 110, 34, 20, _THIN_BAR), _text(_LABELS + 136, 41, names[1])]
    shapes += _axis(end, scale, bottom)
    for n, row in enumerate(rows):
        shapes += _row(_TOP + n * _ROW, scale, *row)
    return "\n".join([*shapes, "</svg>", ""])
