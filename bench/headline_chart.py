"""Formats the results of headline.py as a Markdown table and as an SVG bar chart."""

from dataclasses import dataclass
from html import escape

COLUMNS = 2
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH = 440, 165, 205
ROW_HEIGHT, MARGIN = 20, 14


@dataclass
class Figure:
    title: str
    unit: str
    more_is_better: bool
    #: The result of each program.
    values: dict[str, float]


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.2g}"


def table(figures: list[Figure]) -> str:
    programs = list(dict.fromkeys(program for figure in figures for program in figure.values))
    rows = [["Measurement", *programs], ["---"] * (1 + len(programs))]
    rows += [[f"{figure.title}, {figure.unit}", *(number(figure.values[p]) if p in figure.values else "" for p in programs)] for figure in figures]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def panel(figure: Figure, x: int, y: int) -> list[str]:
    """Each panel has its own linear scale, which starts at zero."""
    better = "more" if figure.more_is_better else "less"
    out = [f'<text x="{x}" y="{y}"><tspan font-weight="bold">{escape(figure.title)}</tspan>, {figure.unit} ({better} is better)</text>']
    for row, (program, value) in enumerate(figure.values.items(), 1):
        width, base = max(1.0, BAR_WIDTH * value / max(figure.values.values())), y + row * ROW_HEIGHT
        color = "#1a7f64" if program.startswith("nomad-lite") else "#8c959f"
        out += [f'<text x="{x}" y="{base}">{escape(program)}</text>',
                f'<rect x="{x + LABEL_WIDTH}" y="{base - 12}" width="{width:.0f}" height="14" fill="{color}"/>',
                f'<text x="{x + LABEL_WIDTH + width + 6:.0f}" y="{base}">{number(value)}</text>']
    return out


def chart(figures: list[Figure]) -> str:
    shapes: list[str] = []
    y = MARGIN + 12
    for first in range(0, len(figures), COLUMNS):
        line = figures[first:first + COLUMNS]
        for column, figure in enumerate(line):
            shapes += panel(figure, MARGIN + column * PANEL_WIDTH, y)
        y += ROW_HEIGHT * (2 + max(len(figure.values) for figure in line))
    size = f'width="{COLUMNS * PANEL_WIDTH + 2 * MARGIN}" height="{y - ROW_HEIGHT}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12" fill="#1f2328">',
                      f'<rect {size} fill="#fff"/>', *shapes, "</svg>\n"])
