"""A team shares one console. People log in with their Kafka user or their identity provider, and get what the ACLs allow."""
from ...team import SECRET, World
from ..stage import Stage, story
from ..visitor import Visitor


def _log_in(me: Visitor, name: str, password: str) -> None:
    me.fill("Name", name)
    me.fill("Password", password)
    me.press("Log in")


def _make_alice_a_reader(admin: Visitor) -> None:
    admin.follow("Users")
    admin.follow("Add a user…")
    admin.fill("User", "alice")
    admin.fill("New password", "alice-secret")
    admin.press("Add the user")
    admin.follow("Rights")
    admin.fill("What may", "alice")
    admin.fill("Name of the resource", "orders")
    admin.press("Answer")
    admin.sees("No rule lets alice do anything with topic orders.")
    admin.follow("Allow…")
    admin.press("Add the rule")
    admin.sees("alice may Read and Describe topic orders.")
    admin.unfold("Shell command")
    admin.sees("--add --allow-principal User:alice --operation Read --topic orders")


@story("a team logs in, and each sees what the ACLs allow")
def _(stage: Stage) -> None:
    world = World(stage.folder / "team", stage.server)
    stage.ending.enter_context(world.running())

    admin = stage.visit(world.url, "/access")
    _log_in(admin, "admin", "wrong")
    admin.sees("The name or the password is wrong.")
    _log_in(admin, "admin", "admin-secret")
    _make_alice_a_reader(admin)

    alice = stage.visit(world.url, "/topics")
    _log_in(alice, "alice", "alice-secret")
    alice.sees("orders")
    alice.lacks(SECRET)
    alice.follow("orders")
    alice.sees("one of orders")
    alice.lacks("Delete…")
    alice.press("Log out")
    alice.open("/topics/orders")
    alice.sees("your user of this Kafka cluster")
    alice.lacks("one of orders")

    dana = stage.visit(world.url, "/topics")
    dana.origins.add(world.provider)
    dana.follow("Log in with localhost")
    dana.fill("Person", "dana.developers")
    dana.press("Continue")
    dana.sees("dana.developers")
    dana.sees("orders")
    dana.lacks(SECRET)

    admin.open(f"/topics/{SECRET}-audit")
    admin.sees('"action":"add ACL"')
