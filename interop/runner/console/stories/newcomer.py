"""A newcomer opens the link of an empty cluster."""
import os
import pathlib

from ... import cache, processes
from ...programs import ottla_binary
from ..browser import Way
from ..stage import Stage, story

FIRST = 'It\'s my "first" record: 100 % ünïcode \\o/ $HOME'


@story("a newcomer writes a first record with two fields", is_short=True)
def _(stage: Stage) -> None:
    site = stage.site()
    me = stage.visit(site.url)
    me.fill("Topic", "greetings")
    me.fill("First record", FIRST)
    me.press("Write")
    me.sees("Wrote the record to greetings-0 at offset 0.")
    me.sees(FIRST)
    me.sees("ottla console-producer")
    if stage.way is Way.KEYS:
        me.tick("Shell")
        me.page.keyboard.press("ArrowRight")
    else:
        me.tick("Rust")
    me.sees('NewRecord::to("greetings")')
    assert [message.value().decode() for message in site.read("greetings")] == [FIRST]


@story("the shell command and the programs in Python and Java write the same record as the form", ways=[Way.MOUSE])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("greetings")
    me = stage.visit(site.url, "/topics/greetings")
    me.follow("Write a record…")
    me.fill("Key", "k 1")
    me.fill("Value", FIRST)
    me.unfold("Headers")
    me.fill("Headers", "trace: a'b\nfrom: me")
    me.press("Write")
    shell, _rust, python, java = me.page.locator(".code pre").all_text_contents()
    (stage.folder / "ottla").symlink_to(pathlib.Path(ottla_binary()).absolute())
    processes.output(["sh", "-c", shell], env={"PATH": f"{stage.folder}:{os.environ['PATH']}"})
    (stage.folder / "first.py").write_text(python, encoding="utf-8")
    processes.output(cache.python_program("librdkafka", stage.folder / "first.py"))
    packages = ["java.util", "org.apache.kafka.clients.producer", "org.apache.kafka.common.serialization"]
    source = "".join(f"import {package}.*;" for package in packages)
    source += f"class First {{ public static void main(String[] none) throws Exception {{ {java} }} }}"
    (stage.folder / "First.java").write_text(source, encoding="utf-8")
    processes.output(cache.java("broker", str(stage.folder / "First.java"), options=["-Dfile.encoding=UTF-8"]), within_s=300)
    written = [(message.key(), message.value(), message.headers()) for message in site.read("greetings")]
    assert written == [(b"k 1", FIRST.encode(), [("trace", b"a'b"), ("from", b"me")])] * 4, written
