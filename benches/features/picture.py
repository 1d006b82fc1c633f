"""The chart of docs/provers.svg: the median CPU time of a proof, relative to the peer's."""

from html import escape
from statistics import median

from report import PEER, PROOFS, Result, summary

LABELS = {"`groth16 prove`": "zkpnet groth16 prove", "warm task": "zkpnet's warm service"}
"""By feature."""
# The picture has no background. So its colours must suit both light and dark pages.
INK, BLUE = "#767f89", "#2f7fd8"
WIDTH, TOP, ROW, BAR_HEIGHT, BAR_LEFT, BAR_WIDTH_MAX = 640, 36, 31, 22, 184, 410


def draw(peer: str, circuits: int, ratios: dict[str, float]) -> str:
    """`ratios` has the medians by feature."""
    title = f"CPU time relative to {peer}, median of {circuits} circuits (lower is better)"
    bars = [(peer, 1.0, INK), *((label, ratios[feature], BLUE) for feature, label in LABELS.items())]
    scale = BAR_WIDTH_MAX / max(ratio for _, ratio, _ in bars)
    height = TOP + ROW * len(bars)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}"'
        f' role="img" aria-label="{escape(title)}" font-family="system-ui, sans-serif" font-size="15" fill="{INK}">',
        f'<text x="0" y="18" font-weight="600">{escape(title)}</text>',
    ]
    for row, (label, ratio, colour) in enumerate(bars):
        top = TOP + ROW * row
        baseline = top + 16
        width = round(scale * ratio)
        parts += [
            f'<text x="0" y="{baseline}">{escape(label, quote=False)}</text>',
            f'<rect x="{BAR_LEFT}" y="{top}" width="{width}" height="{BAR_HEIGHT}" rx="2" fill="{colour}"/>',
            f'<text x="{BAR_LEFT + width + 8}" y="{baseline}" font-weight="600">{round(ratio, 2):g}</text>',
        ]
    return "\n".join([*parts, "</svg>\n"])


def picture(results: list[Result]) -> str:
    proofs = [result for result in results if result.table == PROOFS and result.feature in LABELS and result.ratios(PEER)]
    circuits = len({result.input for result in proofs})
    # Medians of different circuits cannot be compared.
    if not proofs or len(proofs) != circuits * len(LABELS):
        raise SystemExit(f"the picture needs the rows {' and '.join(LABELS)} of every circuit, beside rapidsnark")
    return draw(proofs[0].peer, circuits, summary(proofs, PEER, median))
