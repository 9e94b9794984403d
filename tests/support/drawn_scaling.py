"""Draws what `docs/reference/EVIDENCE.md` compares: missed contracts over worker hours, by rule and day.

Run as a program it draws the picture again from the page's table.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from support.tree import ROOT

__all__ = ["PICTURE", "drawn"]

PICTURE = ROOT / "docs/images/scaling.svg"
_WIDE, _HIGH, _LEFT, _TOP, _APART = 340, 260, 50, 50, 60
_HOURS, _MOST = (1_300, 3_000), 2.0  # percent; their roots are drawn, so that small shares can be told apart
_BESIDE = {
    "met contracts": "end",
    "1 job a worker": "start",
    "0.7 jobs a worker": "start",
}  # the others' names stand above
_STYLE = """
text { font: 13px system-ui, sans-serif; fill: #1b2026 }
.grid { stroke: #c9cfd6 }
.ours { fill: #0a58a6 }
.other { fill: #fff; stroke: #545d68; stroke-width: 2 }
@media (prefers-color-scheme: dark) {
  text { fill: #e7eaee }
  .grid { stroke: #3d454f }
  .ours { fill: #86bdff }
  .other { fill: #14181d; stroke: #a8b1bc }
}
"""


def _place(day: int, told: str) -> tuple[float, float]:
    missed, hours = told.split(" %, ")
    across = (float(hours) - _HOURS[0]) / (_HOURS[1] - _HOURS[0])
    return _LEFT + day * (_WIDE + _APART) + across * _WIDE, _TOP + (1 - (float(missed) / _MOST) ** 0.5) * _HIGH


def _text(x: float, y: float, text: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{text}</text>'


def drawn(table: Mapping[str, Sequence[str]]) -> str:
    """table: by rule, what a day came to: `0.05 %, 2185`."""
    size = f"{_LEFT + 2 * (_WIDE + _APART)} {_TOP + _HIGH + 60}"
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {size}" role="img">',
        "<title>Missed contracts and worker hours of each rule, on two days; below and left is better</title>",
        f"<style>{_STYLE}</style>",
        _text(0, 16, "contracts missed", "start"),
    ]
    for day in (0, 1):
        left, _ = _place(day, f"0 %, {_HOURS[0]}")
        parts.append(_text(left + _WIDE / 2, 16, f"day {day + 1}"))
        parts.append(_text(left + _WIDE, _TOP + _HIGH + 48, "worker hours", "end"))
        for missed in (0, 0.1, 0.5, 1, 2):
            _, y = _place(day, f"{missed} %, 0")
            parts.append(f'<path class="grid" d="M{left:.0f} {y:.0f}h{_WIDE}"/>')
            parts.append(_text(left - 8, y + 4, f"{missed:g} %", "end"))
        for hours in (1_500, 2_000, 2_500, 3_000):
            parts.append(_text(_place(day, f"0 %, {hours}")[0], _TOP + _HIGH + 24, f"{hours}"))
        for name, days in table.items():
            x, y = _place(day, days[day])
            parts.append(
                f'<circle class="{"ours" if name == "met contracts" else "other"}" cx="{x:.0f}" cy="{y:.0f}" r="6"/>'
            )
            side = _BESIDE.get(name, "middle")
            parts.append(
                _text(x + {"end": -12, "start": 12}.get(side, 0), y + (4 if side != "middle" else -12), name, side)
            )
    return "\n".join([*parts, "</svg>", ""])


if __name__ == "__main__":
    from simulation.test_scaled_day import TOLD

    PICTURE.write_text(drawn(TOLD), "utf-8")
