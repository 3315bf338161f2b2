"""An analyst queries a topic with SQL, reads the chart, and downloads the result."""
import csv
import json
import re

from ..browser import Way, check_columns
from ..stage import ConsoleSite, Stage, story

HOSTILE = "<img src=x onerror=alert(1)>`|"
MINUTES = 400
LONG_NAME = "eu-central-1.production.warehouse.inventory.reservations.by-fulfilment-centre.version-2"


def _readings(stage: Stage) -> ConsoleSite:
    site = stage.site()
    site.create_topic("plant.readings", 2)
    site.create_topic("billing")
    site.write("plant.readings", [
        {"value": json.dumps({"at": f"2026-03-01T{minute // 60:02}:{minute % 60:02}:00Z", "room": room, HOSTILE: minute - 100})}
        for minute in range(MINUTES) for room in ("=cellar", HOSTILE)])
    return site


@story("an analyst goes from a topic to a query of it, and downloads all rows of the result", is_short=True)
def _(stage: Stage) -> None:
    me = stage.visit(_readings(stage).url, "/topics/plant.readings/records")
    me.follow("Query with SQL")
    me.sees("100 rows")
    me.fill("Statements", "SELECT * FROM plant.readings ORDER BY 1, 2")
    if stage.way is not Way.NO_SCRIPT:
        assert [word.get_attribute("data-text") for word in me.page.locator(".colours [data-kind=word]").all()] == ["SELECT", "FROM", "ORDER", "BY"]
    me.press("Run")
    me.sees("800 rows, of which the table shows the first 500")
    assert me.page.locator("figure").count() == 2 and not me.page.locator("main img").count()
    with me.page.expect_download() as download:
        me.use(me.page.get_by_role("link", name="Download CSV"))
    assert me.context.request.get(download.value.url).headers["content-length"] == str(download.value.path().stat().st_size)
    rows = list(csv.reader(download.value.path().read_text(encoding="utf-8-sig").splitlines()))
    assert (rows[0], rows[-1][1:], len(rows)) == (["at", "room", HOSTILE], ["'=cellar", "299"], 801), (rows[0], rows[-1], len(rows))
    me.fill("Statements", "SELECT at, 1 / (300 - ROWOFFSET) AS share FROM plant.readings")
    me.press("Run")
    me.follow("Download JSON")
    me.sees("Nothing was downloaded")


@story("an analyst picks a column from the list of topics, and reads a value in the chart", [Way.MOUSE, Way.KEYS])
def _(stage: Stage) -> None:
    me = stage.visit(_readings(stage).url, "/~sql")
    me.fill("Find a topic", "READ")
    assert me.page.locator("aside summary:visible").all_inner_texts() == ["plant.readings"]
    me.fill("Statements", "SELECT at, MAX(")
    me.unfold("plant.readings")
    me.use(me.page.get_by_role("button", name=HOSTILE))
    me.page.keyboard.type(") AS highest FROM ")
    me.use(me.page.get_by_role("button", name="Insert its name"))
    me.page.keyboard.type(" GROUP BY at")
    me.press("Run")
    plot = me.page.get_by_role("group", name="Plot of the result over time")
    if stage.way is Way.KEYS:
        me.use(plot, "Home")
    else:
        plot.hover(position={"x": 0, "y": 20})
    me.sees(re.compile(r"1 Mar 2026 00:00 -100"))


@story("an operator reads long names whole at 1,280 pixels", [Way.MOUSE])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic(LONG_NAME)
    site.write(LONG_NAME, [{"value": "a"}])
    for number in range(3):
        site.tool("consumer-groups", "--reset-offsets", "--to-earliest", "--execute", "--topic", LONG_NAME, "--group", f"{LONG_NAME}.{number}")
    me = stage.visit(site.url)
    for path in ("/", "/topics", "/groups", f"/topics/{LONG_NAME}/groups", f"/groups/{LONG_NAME}.2"):
        me.open(path)
        me.sees(f"{LONG_NAME}.2")
        check_columns(me.page)
