"""The chart of docs/provers.svg: the median CPU time of a proof, relative to the peer's."""

from html import escape
from statistics import median

from report import NOT_MEASURED, PEER, PROOFS, SNARKRS, WARM_SNARKRS, Result, columns_of

PROVE, TASK = "`groth16 prove`", "warm task"
# The picture has no background. So its colours must suit both light and dark pages.
INK, BLUE = "#767f89", "#2f7fd8"
WIDTH, TOP, ROW, BAR_HEIGHT, BAR_LEFT, BAR_WIDTH_MAX = 640, 58, 31, 22, 184, 410
BARS = {
    SNARKRS: ("snarkrs groth16 prove", INK),
    PROVE: ("zkpnet groth16 prove", BLUE),
    WARM_SNARKRS: ("warm snarkrs", INK),
    TASK: ("zkpnet's warm service", BLUE),
}
"""The label and the colour of each column."""


def draw(title: str, subtitle: str, bars: list[tuple[str, str, float]]) -> str:
    """A bar has a label, a colour and a ratio, which is 0 if it is not measured."""
    scale = BAR_WIDTH_MAX / max(ratio for _, _, ratio in bars)
    height = TOP + ROW * len(bars)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}"'
        f' role="img" aria-label="{escape(title)}" font-family="system-ui, sans-serif" font-size="15" fill="{INK}">',
        f'<text x="0" y="18" font-weight="600">{escape(title)}</text>',
        f'<text x="0" y="40" font-size="12">{escape(subtitle)}</text>',
    ]
    for row, (label, colour, ratio) in enumerate(bars):
        top = TOP + ROW * row
        baseline = top + 16
        width = round(scale * ratio)
        value = f"{round(ratio, 2):g}" if ratio else NOT_MEASURED
        parts += [
            f'<text x="0" y="{baseline}">{escape(label, quote=False)}</text>',
            f'<rect x="{BAR_LEFT}" y="{top}" width="{width}" height="{BAR_HEIGHT}" rx="2" fill="{colour}"/>',
            f'<text x="{BAR_LEFT + width + 8}" y="{baseline}" font-weight="600">{value}</text>',
        ]
    return "\n".join([*parts, "</svg>\n"])


def picture(results: list[Result]) -> str:
    proofs = [result for result in results if result.table == PROOFS and result.feature in BARS and result.ratios(PEER)]
    if len({(result.curve, result.processor) for result in proofs}) > 1:
        raise SystemExit("the picture needs the results of one curve on one processor")
    circuits = len({result.input for result in proofs})
    ratios = {heading: column.ratios(PEER) for heading, column in columns_of(proofs).items()}
    # Medians of different circuits cannot be compared.
    medians = {heading: median(values) for heading, values in ratios.items() if len(values) == circuits}
    if PROVE not in medians or TASK not in medians:
        raise SystemExit(f"the picture needs the rows {PROVE} and {TASK} of every circuit, beside rapidsnark")
    first = proofs[0]
    return draw(
        f"CPU time on {first.curve}, relative to {first.peer} (lower is better)",
        f"Median of {circuits} circuits. {first.processor}",
        [(first.peer, INK, 1), *((label, colour, medians.get(heading, 0)) for heading, (label, colour) in BARS.items())],
    )
