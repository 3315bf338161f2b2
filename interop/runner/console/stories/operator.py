"""An operator finds out what is wrong, and works in lists that keep changing."""
import contextlib
import os
import re
import signal
import time

from ...processes import Process
from ...programs import ottla_binary
from ...servers import free_ports, is_free
from ...site import kafka
from ...waiting import until
from ..browser import Way, playwright
from ..shell import tool
from ..stage import PATIENCE_S, ConsoleSite, Stage, story
from ..visitor import PATIENCE_MS, Visitor

HOUR_MS = 3_600_000


@story("an operator reads which group loses records, in which partition, and on which host", is_short=True)
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("orders", 2, f"retention.ms={24 * HOUR_MS}")
    now_ms = int(time.time() * 1000)
    site.write("orders", [{"partition": partition, "value": b"order", "timestamp": now_ms - hours * HOUR_MS - HOUR_MS // 2}
                          for partition in (0, 1) for hours in range(21, -1, -1)])
    member = stage.ending.enter_context(contextlib.closing(kafka().Consumer(
        site.client | {"group.id": "billing", "client.id": "billing-7", "enable.auto.commit": False, "max.poll.interval.ms": 900_000})))
    # The member joins later, because a group with members has eight minutes for records that have arrived with old timestamps.
    member.commit(offsets=[kafka().TopicPartition("orders", 0, 22), kafka().TopicPartition("orders", 1, 0)], asynchronous=False)

    me = stage.visit(site.url)
    me.sees(re.compile(r"billing loses records in 2 h [23]\d min"))
    me.sees("1 thing needs you")
    me.sees(re.compile(r"It is 21 h 3\d min behind in orders, which keeps records for 24 h"))
    _follow(me, "billing loses records")
    me.sees(re.compile(r"orders-1\s+21 h( \d\d min)?\s+22\s+0\s+22"))
    me.follow("Keep records longer")
    me.sees("retention.ms")

    member.subscribe(["orders"])
    until("the member's partitions", lambda: member.poll(0.1) is not None or len(member.assignment()) == 2)
    me.follow("Groups")
    me.follow("billing")
    me.sees(re.compile(r"orders-0\s+0 s\s+0\s+22\s+22\s+billing-7"))
    me.sees(re.compile(r"orders-1\s+21 h( \d\d min)?\s+22\s+0\s+22\s+billing-7 127\.0\.0\.1"))
    me.follow("Brokers")
    me.sees(re.compile(r"State\s+up"))
    me.follow("Broker 1")
    me.sees(re.compile(r"orders\s+2\s+2\s+0"))


@story("an operator sees one killed broker and then two, and no unknown figure as zero", ways=[Way.MOUSE])
def _(stage: Stage) -> None:
    banner = _three_nodes(stage)
    [url], processes = re.findall(r"console +(http\S+)", banner), re.findall(r"process (\d+)", banner)
    [brokers] = re.findall(r"--bootstrap-server (\S+)", banner)
    admin = kafka().admin.AdminClient({"bootstrap.servers": brokers, "log_level": 0})
    topics = [kafka().admin.NewTopic("orders", 3, 3), kafka().admin.NewTopic("logs", 1, replica_assignment=[[3]])]
    for created in admin.create_topics(topics).values():
        created.result(PATIENCE_S)
    tool(brokers, "consumer-groups", "--group archive --reset-offsets --topic logs --to-earliest --execute")
    me = stage.visit(url)
    me.sees("1 partition has only one replica")
    os.kill(int(processes[2]), signal.SIGKILL)
    for sentence in ("Broker 3 is down", "1 partition has no leader", "The quorum cannot lose another controller", "Broker 3 went down"):
        me.sees(sentence)
    me.sees("The leader gets no fetches from controller 3.")
    me.follow("See the quorum")
    me.sees(re.compile(r"State\s+up\s+up\s+down"))
    me.sees(re.compile(r"Controller 3\s+not fetching"))
    me.follow("Broker 3")
    me.sees(re.compile(r"orders\s+3\s+0\s+3"))
    me.follow("logs")
    me.sees("1 partition, number of records unknown")
    for button in ("Write a record…", "Empty…", "Replication…"):
        me.lacks(button)
    me.open("/groups/archive")
    me.sees("The lag is unknown. No leader reports the end offset of 1 partition.")
    os.kill(int(processes[1]), signal.SIGKILL)
    me.open("/")
    me.sees("No active controller responds")
    me.sees("Broker 2 does not respond")
    me.follow("Topics")
    me.sees(re.compile(r"orders\s+no response\s+3\s+3\s+–"))
    me.lacks("New topic…")


@story("an operator's list follows the search field and the cluster, and keeps what is focused", ways=[Way.KEYS])
def _(stage: Stage) -> None:
    site = stage.site()
    for topic in ("orders", "payments", "stock"):
        site.create_topic(topic)
    me = stage.visit(site.url)
    expect, keyboard, names = playwright().expect, me.page.keyboard, me.page.locator("tbody td.name")
    with me.page.expect_navigation():
        keyboard.type("gt")
    keyboard.type("/ment")
    expect(names).to_have_text(["payments"], timeout=PATIENCE_MS)
    assert me.page.url.endswith("/topics?find=ment"), me.page.url
    keyboard.press("Control+a")
    keyboard.press("Delete")
    expect(names).to_have_text(["orders", "payments", "stock"], timeout=PATIENCE_MS)
    keyboard.press("Escape")
    keyboard.type("jjjk")
    _changes_leave_the_focus(site, me)
    me.page.evaluate("document.activeElement.blur()")
    expect(names).to_have_text(["audit", "orders", "payments", "stock"], timeout=PATIENCE_MS)
    keyboard.type("?")
    expect(me.page.get_by_role("dialog")).to_contain_text("Next and previous row")
    keyboard.press("Escape")
    me.fill("Jump to", "stoc")
    with me.page.expect_navigation():
        keyboard.press("Enter")
    me.sees("stock 1 partition")


def _changes_leave_the_focus(site: ConsoleSite, me: Visitor) -> None:
    site.create_topic("audit")
    site.write("payments", [{"value": b"paid"}] * 77)
    me.sees("Topics 4")
    me.sees(re.compile(r"payments\s+in sync\s+1\s+1\s+77"))
    assert me.page.evaluate("document.activeElement.textContent") == "payments"
    assert me.page.locator("tbody td.name").all_inner_texts() == ["orders", "payments", "stock"]


def _follow(me: Visitor, start: str) -> None:
    with me.page.expect_navigation():
        me.use(me.page.get_by_role("link", name=start).first)
    me.check()


def _three_nodes(stage: Stage) -> str:
    """Starts `ottla --nodes 3`, and returns its banner."""
    stage.folder.mkdir(parents=True, exist_ok=True)
    first = next(port for port in free_ports(20) if port < 65_000 and all(is_free(port + step) for step in range(7)))
    process = Process([ottla_binary(), "--nodes", "3", "--listen", f"127.0.0.1:{first}", "--data", stage.folder / "data", "--override",
                       "ottla.http.listener=", "--override", f"ottla.console.listeners=http://127.0.0.1:{first + 6}"], stage.folder / "nodes.log")
    process.until_logged("Ctrl-C")
    return process.logged()
