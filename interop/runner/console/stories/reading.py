"""A person reads times in their own zone and values in plots, also behind a reverse proxy."""
import contextlib
import http.client
import http.server
import re
import urllib.parse
from collections.abc import Iterator

from ...background import listening
from ..browser import Way, playwright
from ..shell import confirm, tool
from ..stage import Stage, story
from ..visitor import PATIENCE_MS

# 2023-07-14 22:00 UTC, which is midnight in Berlin's summer time.
SUMMER_MS = 1_689_372_000_000
BASE = "/tools/kafka"
# A healthy cluster leaves no gap in a plot, so this empties the first point in each later update of the page.
BEGIN_WITH_GAP = """() => addEventListener("ottla:markup", ({detail}) => detail.querySelectorAll(".frame")
    .forEach(({dataset}) => dataset.values = dataset.values.replace(/^[^|]*/, "")))"""


@story("times are shown and typed in the browser's zone, until the person chooses UTC", [Way.MOUSE, Way.KEYS])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("orders", 1, "retention.ms=-1")
    site.write("orders", ({"value": f"order-{hour}", "timestamp": SUMMER_MS + hour * 3_600_000} for hour in range(4)))
    me = stage.visit(site.url, "/topics/orders/records", zone="Europe/Berlin")
    me.sees("Times in Europe/Berlin")
    me.sees(re.compile(r"15 Jul 00:00:00.000\s+0\s+0"))
    me.choose("Order", "from a time")
    for typed in ("2023-07-15 02:00", "15 Jul 2023 02:00:00.000"):
        me.fill("Time", typed)
        me.press("Find")
        me.sees("order-2")
        me.lacks("order-1")
        assert "+02:00" in urllib.parse.unquote(me.page.url), me.page.url
    me.use(me.page.get_by_role("button", name="Use UTC"))
    me.sees(re.compile(r"15 Jul 00:00:00.000\s+0\s+2"))
    me.fill("Time", "2023-07-14 23:00")
    me.press("Find")
    me.sees(re.compile(r"14 Jul 23:00:00.000\s+0\s+1"))
    me.open("/topics/orders/records/0/0")
    me.sees("14 Jul 2023 22:00:00.000")
    me.use(me.page.get_by_role("button", name="Use local time"))
    me.sees("15 Jul 2023 00:00:00.000")


@story("a plot shows the value under the pointer, the finger and the arrow keys, and keeps it while the page updates", [Way.MOUSE])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("orders")
    site.write("orders", [{"value": "order"}] * 77)
    tool(site.node.address, "consumer-groups", "--group billing --reset-offsets --topic orders --to-earliest --execute")
    me = stage.visit(site.url, "/groups/billing", zone="Asia/Kolkata")
    expect, plot = playwright().expect, me.page.get_by_role("group", name="Lag, last ")
    # A young plot begins at its first value, and grows by a point with each step of time.
    expect(plot).to_have_attribute("data-values", re.compile(r"^77\|"), timeout=PATIENCE_MS)
    value, width = plot.locator("output"), plot.bounding_box()["width"]
    plot.hover(position={"x": width - 1, "y": 40})
    expect(value).to_have_text(re.compile(r"\d\d:\d\d:\d0 77$"), timeout=PATIENCE_MS)
    # The pointer rests at the right edge, so it is over the newest point also after the plot has grown.
    expect(plot).not_to_have_attribute("aria-label", plot.get_attribute("aria-label"), timeout=PATIENCE_MS)
    site.write("orders", [{"value": "order"}])
    expect(value).to_have_text(re.compile(r" 78$"), timeout=PATIENCE_MS)
    me.page.mouse.move(0, 0)
    expect(value).to_be_empty()
    plot.focus()
    me.page.keyboard.press("Home")
    expect(value).to_contain_text(" 77")
    me.page.evaluate(BEGIN_WITH_GAP)
    expect(value).to_contain_text("unknown", timeout=PATIENCE_MS)
    me.page.keyboard.press("End")
    expect(value).to_contain_text(" 78")
    plot.blur()
    box, device = plot.bounding_box(), me.context.new_cdp_session(me.page)
    device.send("Input.dispatchTouchEvent", {"type": "touchStart", "touchPoints": [{"x": box["x"] + 2, "y": box["y"] + 40}]})
    device.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    expect(value).to_contain_text("unknown")


@story("the console works below a path of a reverse proxy that removes the path", [Way.MOUSE])
def _(stage: Stage) -> None:
    site = stage.site(console={"ottla.console.base.path": BASE})
    site.create_topic("other")
    strays: list[str] = []
    me = stage.visit(stage.ending.enter_context(_proxy(site.url, strays)), f"{BASE}/topics")
    site.create_topic("later")
    me.sees("later")
    me.follow("other")
    me.follow("Delete…")
    confirm(me, "other", "Delete the topic")
    me.sees("The topic other is deleted.")
    assert me.page.evaluate("document.fonts.ready.then(fonts => [...fonts].every(font => font.status == 'loaded'))")
    assert not strays, f"these requests have left {BASE}: {strays}"


@contextlib.contextmanager
def _proxy(console: str, strays: list[str]) -> Iterator[str]:
    """Passes the requests below BASE on without it, and notes the others."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if not self.path.startswith(f"{BASE}/"):
                strays.append(self.path)
                self.send_error(404)
                return
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(console).netloc)) as upstream:
                upstream.request(self.command, self.path.removeprefix(BASE), body, dict(self.headers))
                response = upstream.getresponse()
                self.send_response_only(response.status)
                for name, text in response.getheaders():
                    self.send_header(name, text)
                self.end_headers()
                self.wfile.write(response.read())

        do_POST = do_GET

        def log_message(self, *_: object) -> None:
            pass

    with listening(Handler) as address:
        yield f"http://{address}"
