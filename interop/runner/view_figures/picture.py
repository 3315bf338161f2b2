"""Draws the CPU of views beside that of their peers, for the manual."""
import html

TITLE = "CPU seconds for a million records, with the broker's"
COLOURS = {"view": "#0072b2", "Kafka Streams": "#e69f00", "Flink SQL": "#009e73"}
WIDTH = 720
# Where the bars begin, and the length of the longest.
LEFT = 270
BAR_MAX = 400
BAR_HEIGHT = 14
GAP = 9


def draw(costs: dict[str, dict[str, float]]) -> str:
    """Returns an SVG with a bar for each side of each query."""
    scale = BAR_MAX / max(cost for sides in costs.values() for cost in sides.values())
    parts = []
    top = 36
    for name, sides in costs.items():
        parts.append(f"<text x='10' y='{top + 10}' font-weight='bold'>{html.escape(name)}</text>")
        for side, cost in sides.items():
            parts += [f"<text x='{LEFT - 6}' y='{top + 10}' text-anchor='end'>{side}</text>",
                      f"<rect x='{LEFT}' y='{top}' width='{cost * scale:.1f}' height='{BAR_HEIGHT - 2}' fill='{COLOURS[side]}'/>",
                      f"<text x='{LEFT + cost * scale + 5:.1f}' y='{top + 10}'>{cost:.1f}</text>"]
            top += BAR_HEIGHT
        top += GAP
    head = (f"<svg xmlns='http://www.w3.org/2000/svg' width='{WIDTH}' height='{top}' viewBox='0 0 {WIDTH} {top}' font-family='sans-serif' "
            f"font-size='11' fill='#222' role='img'><title>{TITLE}</title>")
    frame = [f"<rect width='{WIDTH}' height='{top}' rx='6' fill='#fafafa'/>", f"<text x='10' y='19' font-size='13'>{TITLE}</text>"]
    return "\n".join([head, *frame, *parts, "</svg>\n"])
