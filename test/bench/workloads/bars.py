"""Draws the ratios of throughput and CPU time as two bar charts, in SVG."""

import html

LABEL_WIDTH, PANEL_WIDTH, BAR_WIDTH_MAX = 160, 300, 240
TOP, ROW_HEIGHT = 52, 26
BETTER, WORSE, INK = "#2563b0", "#c2571a", "#222"


def text(left: float, top: float, content: str, attributes: str = "") -> str:
    return f'<text x="{left:.0f}" y="{top:.0f}"{attributes}>{html.escape(content)}</text>'


def panel(left: int, title: str, peer: str, ratios: list[float], more_is_better: bool) -> list[str]:
    scale = BAR_WIDTH_MAX / max(1.0, *ratios)
    line_x, bottom = left + scale, TOP + len(ratios) * ROW_HEIGHT
    shapes = [text(left, 22, title, ' font-weight="bold"'),
              text(line_x, TOP - 10, peer, ' text-anchor="middle" font-size="11"'),
              f'<path d="M{line_x:.0f} {TOP - 6}V{bottom}" stroke="#888" stroke-dasharray="3"/>']
    for row, ratio in enumerate(ratios):
        top = TOP + row * ROW_HEIGHT
        color = BETTER if (ratio > 1) == more_is_better else WORSE
        shapes += [f'<rect x="{left}" y="{top}" width="{ratio * scale:.0f}" height="19" '
                   f'fill="{color}"/>',
                   text(left + 6, top + 14, f"{ratio:.2f}×", ' fill="white"')]
    return shapes


def draw(peer: str, titles: list[str], throughput: list[float], cpu: list[float]) -> str:
    width, height = LABEL_WIDTH + 2 * PANEL_WIDTH, TOP + len(titles) * ROW_HEIGHT + 8
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}"',
        f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13" fill="{INK}">',
        f'<rect width="{width}" height="{height}" fill="white"/>',
        *(text(LABEL_WIDTH - 10, TOP + row * ROW_HEIGHT + 14, title, ' text-anchor="end"')
          for row, title in enumerate(titles)),
        *panel(LABEL_WIDTH, "Throughput (more is better)", peer, throughput, True),
        *panel(LABEL_WIDTH + PANEL_WIDTH, "Leader's CPU time (less is better)", peer, cpu, False),
        "</svg>\n"])
