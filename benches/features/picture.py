"""The chart of docs/provers.svg: each way to prove beside the peer, over all circuits."""

from html import escape
from statistics import median

from report import PEER, PROOFS, Result, summary

# The picture has no background. So its colours must suit both light and dark pages.
INK = "#767f89"
COLOURS = ("#2f7fd8", "#7fb2ea", "#5fd0d6", "#12838c", "#7cc795")
WIDTH, MARGIN, LINE, BAR, PLOT_HEIGHT = 640, 16, 20, 40, 200


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{escape(words)}</text>'


def box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.1f}" width="{width:.0f}" height="{height:.1f}" rx="2" fill="{colour}"/>'


def picture(results: list[Result]) -> str:
    proofs = [result for result in results if result.table == PROOFS and result.ratios(PEER)]
    if not proofs:
        raise SystemExit("the picture needs proofs beside those of rapidsnark")
    peer, circuits = proofs[0].peer, len({result.input for result in proofs})
    # A summary of only some circuits cannot be compared with the other bars.
    complete = [result for result in proofs if sum(other.feature == result.feature for other in proofs) == circuits]
    groups = {"median": summary(complete, PEER, median), "worst case": summary(complete, PEER, max)}
    colours = {**dict(zip(groups["median"], COLOURS, strict=False)), peer: INK}
    title = f"CPU time of a proof over {peer} (lower is better)"
    parts = [text(MARGIN, 24, title, ' font-size="15" font-weight="600"')]
    for place, (name, colour) in enumerate(colours.items()):
        x, y = MARGIN + WIDTH // 2 * (place % 2), 50 + LINE * (place // 2)
        label = name if name == peer else "zkpnet, " + name.replace("`", "")
        parts += [box(x, y - 11, 12, 12, colour), text(x + 18, y, label)]

    ground = y + 2 * LINE + PLOT_HEIGHT
    parts.append(f'<path d="M{MARGIN} {ground}H{WIDTH - MARGIN}" stroke="{INK}"/>')
    scale = PLOT_HEIGHT / max([1, *groups["worst case"].values()])
    for place, (caption, bars) in enumerate(groups.items()):
        middle = WIDTH * (place + 0.5) / len(groups)
        for number, (name, ratio) in enumerate({**bars, peer: 1}.items()):
            left, top = middle + BAR * (number - len(colours) / 2), ground - scale * ratio
            parts.append(box(left + 2, top, BAR - 4, ground - top, colours[name]))
            parts.append(text(left + BAR / 2, top - 5, f"{ratio:.2f}", ' font-size="11" text-anchor="middle"'))
        parts.append(text(middle, ground + LINE, f"{caption} of {circuits} circuits", ' font-weight="600" text-anchor="middle"'))

    height = ground + 2 * LINE
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}"'
        f' role="img" aria-label="{escape(title)}" font-family="system-ui, sans-serif" font-size="13" fill="{INK}">'
    )
    return "\n".join([head, *parts, "</svg>\n"])
