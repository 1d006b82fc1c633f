"""The results as an SVG picture: a group of bars for each circuit, or a summary of many circuits."""

from html import escape
from itertools import cycle
from math import ceil
from statistics import median

from results import FIRST_FULLPROVE, OLDER, SECOND_FULLPROVE, SIDE_BY_SIDE_MAX, Results, command_with, task_with

# The picture has no background. So its colours must suit both light and dark pages.
INK = "#767f89"
OUR_COLOURS = {
    task_with("key as imported"): "#2f7fd8",
    task_with("prepared key"): "#1a9850",
    command_with("key as imported"): "#7fb2ea",
    command_with("prepared key"): "#7cc795",
    FIRST_FULLPROVE: "#5fd0d6",
    SECOND_FULLPROVE: "#12838c",
}
PEER_COLOURS = ("#d9822b", "#a572c9", "#d1605e", "#a89a32")
WIDTH_MIN, WIDTH_MAX, MARGIN, LINE, BAR, GAP, PLOT_HEIGHT = 640, 1000, 16, 20, 28, 32, 200


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{escape(words)}</text>'


def box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.1f}" width="{width:.0f}" height="{height:.1f}" rx="2" fill="{colour}"/>'


def groups_of_bars(results: Results, provers: list[str]) -> dict[tuple[str, str], dict[str, float]]:
    """The provers' ratios, by the two lines of a group's caption."""
    medians = {prover: results.medians(prover, results.baseline) for prover in provers}
    if len(results.circuits) <= SIDE_BY_SIDE_MAX:
        return {
            (name, f"{circuit.constraints:,} constraints" if circuit.constraints else ""): {
                prover: ratios[name] for prover, ratios in medians.items() if name in ratios
            }
            for name, circuit in results.circuits.items()
        }
    # A summary of only a few circuits cannot be compared with the other bars.
    count = len(results.circuits)
    complete = {prover: ratios.values() for prover, ratios in medians.items() if len(ratios) >= 0.9 * count}
    fewest = min(map(len, complete.values()))
    size = f"of {count} circuits" if fewest == count else f"of {fewest} to {count} circuits"
    return {
        ("median", size): {prover: median(ratios) for prover, ratios in complete.items()},
        ("worst case", size): {prover: max(ratios) for prover, ratios in complete.items()},
    }


def picture(results: Results) -> str:
    baseline, spare = results.baseline, cycle(PEER_COLOURS)
    groups = groups_of_bars(results, [name for name in results.provers() if not name.startswith(OLDER)])
    shown = dict.fromkeys(name for bars in groups.values() for name in bars)
    colours = {name: INK if name == baseline else OUR_COLOURS.get(name) or next(spare) for name in shown}
    # A page shrinks a wide picture until nobody can read it. So the groups wrap into rows.
    group_width = len(colours) * BAR + GAP
    rows = ceil(len(groups) / max(1, (WIDTH_MAX - 2 * MARGIN) // group_width))
    per_row = ceil(len(groups) / rows)
    width = max(WIDTH_MIN, 2 * MARGIN + per_row * group_width)
    title = f"CPU time of a proof over {baseline} (lower is better)"
    parts = [text(MARGIN, 24, title, ' font-size="15" font-weight="600"')]

    column_width = max(300, 24 + 7 * max(map(len, colours)))
    columns = max(1, (width - 2 * MARGIN) // column_width)
    for place, (prover, colour) in enumerate(colours.items()):
        x, y = MARGIN + column_width * (place % columns), 50 + LINE * (place // columns)
        parts += [box(x, y - 11, 12, 12, colour), text(x + 18, y, prover)]

    ground = y - LINE
    scale = PLOT_HEIGHT / max(ratio for bars in groups.values() for ratio in bars.values())
    for place, ((name, size), bars) in enumerate(groups.items()):
        if place % per_row == 0:
            ground += 3 * LINE + PLOT_HEIGHT
            parts.append(f'<path d="M{MARGIN} {ground}H{width - MARGIN}" stroke="{INK}"/>')
        middle = MARGIN + (width - 2 * MARGIN) * (place % per_row + 0.5) / per_row
        for number, (prover, ratio) in enumerate(bars.items()):
            left, top = middle + BAR * (number - len(bars) / 2), ground - scale * ratio
            parts.append(box(left + 2, top, BAR - 4, ground - top, colours[prover]))
            parts.append(text(left + BAR / 2, top - 5, f"{ratio:.2f}", ' font-size="11" text-anchor="middle"'))
        parts.append(text(middle, ground + LINE, name, ' font-weight="600" text-anchor="middle"'))
        parts.append(text(middle, ground + LINE + 16, size, ' font-size="11" text-anchor="middle"'))

    height = ground + 2 * LINE + 8
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}"'
        f' role="img" aria-label="{escape(title)}" font-family="system-ui, sans-serif" font-size="13" fill="{INK}">'
    )
    return "\n".join([head, *parts, "</svg>\n"])
