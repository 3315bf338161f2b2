"""What an auditor and an operator expect. Each story builds on those before it."""
import json
import pathlib
import re
from collections.abc import Callable

from .. import cache
from ..expect import contains, equal
from ..processes import Process
from ..programs import REPOSITORY, ottla_binary
from ..servers import listens, write_properties
from ..site import kafka
from ..team import Browser
from ..terminal.user import User
from ..waiting import until
from .world import PASSWORD, TOPIC, World, call

Story = Callable[[World], None]
DENIED = "uthorization failed"


def forwarded_change_has_one_line_and_one_event_with_its_client(world: World) -> None:
    world.run("eve", "topics --create --topic orders --config retention.ms=7200000")
    [event] = world.expect("broker eve CreateTopics orders done")
    assert event["src_endpoint"]["ip"] == "127.0.0.1" and "retention.ms=7200000" in event["message"], event
    assert len(world.log_lines("audit of", "CreateTopics", '"orders"')) == 1


def denial_for_a_group_holds_for_a_forwarded_request(world: World) -> None:
    for _ in range(3):
        contains(world.run("eve", "topics --delete --topic orders"), DENIED)
    world.expect("broker eve DeleteTopics orders denied")


def groups_of_the_file_and_of_a_token_reach_the_controller(world: World) -> None:
    contains(world.run("dana", "topics --create --topic payments"), "Created")
    for role, outcome in ("sales", "denied"), ("ops", "done"):
        admin = world.admin_with_roles(role)
        admin.delete_topics(["payments"])["payments"].exception()
        world.expect(f"broker olga DeleteTopics payments {outcome}")


def super_user_cannot_write_or_shorten_the_topic(world: World) -> None:
    offsets = world.folder / "offsets.json"
    offsets.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "offset": -1}]}))
    world.broker.attempt("delete-records", "--offset-json-file", str(offsets))
    world.broker.attempt("configs", "--alter", "--topic", TOPIC, "--add-config", "retention.ms=1")
    admin = kafka().admin.AdminClient(world.broker.client)
    assert admin.delete_topics([TOPIC])[TOPIC].exception()
    producer = world.broker.producer({"client.id": "__admin_client"})
    producer.produce(TOPIC, b"forged")
    producer.flush()
    for action, outcome in ("DeleteRecords", "failed"), ("IncrementalAlterConfigs", "denied"), ("DeleteTopics", "denied"), ("Produce", "denied"):
        world.expect(f"broker ANONYMOUS {action} {TOPIC} {outcome}")


def logins_reads_writes_and_resets_are_in_the_topic(world: World) -> None:
    world.users.produce("orders", [{"value": b"x", "partition": 0}] * 7, world.login("dana"))
    world.run("eve", "console-consumer --topic orders --partition 0 --offset earliest --max-messages 7")
    world.run("dana", "consumer-groups --group billing --topic orders --reset-offsets --to-latest --execute")
    world.run("dana", "topics --list", password=PASSWORD + "?")
    until("all writes are summed", lambda: sum(one["unmapped"]["records"] for one in world.expect("broker dana Produce orders done", 1)) == 7)
    world.expect("broker eve Fetch orders done", 1)
    world.expect("broker dana log in done", 1)
    world.expect("broker dana log in denied")
    contains(world.expect("broker dana OffsetCommit billing done")[0]["message"], "0:7")


def secrets_never_appear_and_names_stay_text(world: World) -> None:
    world.broker.tool("configs", "--alter", "--user", "fred", "--add-config", f"SCRAM-SHA-256=[password={PASSWORD}]")
    secrets = f"listener.name.users.ssl.key.password={PASSWORD},plugin.pin={PASSWORD}"
    world.broker.attempt("configs", "--alter", "--broker", "2", "--add-config", secrets)
    world.run(PASSWORD, "topics --list")
    world.run("proxy", 'consumer-groups --describe --group a"\nforged\x1b[0m')
    world.expect('broker proxy FindCoordinator a"\nforged\x1b[0m denied')
    assert world.log_lines("audit of", "ssl.key.password=[hidden]") and not world.log_lines("\x1b")
    assert not any(line.startswith("forged") for line in world.log_lines("forged"))
    assert not world.log_lines(PASSWORD) and PASSWORD not in str(world.events(0) + world.events(1))


def servers_inside_and_outside_of_the_broker_write_the_same_topic(world: World) -> None:
    subject = f"{world.registry}/subjects/orders-value"
    assert [call("dana", "POST", f"{subject}/versions", {"schema": '"int"'}) for _ in range(2)] == [200, 200]
    assert call("proxy", "DELETE", subject) == 403
    world.expect("registry proxy DELETE /subjects/{subject} orders-value denied")
    assert len(world.expect("registry dana POST /subjects/{subject}/versions orders-value done")) == 1
    file = world.folder / "proxy.properties"
    write_properties(file, {f"client.{name}": value for name, value in world.login("proxy").items()} | {
        "bootstrap.servers": world.users.address, "listeners": world.proxy, "schema.registry.url": world.registry, "ottla.audit.enable": "true",
        "schema.registry.basic.auth.user.info": f"proxy:{PASSWORD}"})
    world.acl("--allow-principal User:proxy --topic *")
    cluster = re.findall("cluster.id=(.*)", (world.broker.data / "meta.properties").read_text())[0]
    with Process([ottla_binary(), "kafka-rest", str(file)], world.folder / "proxy.log") as proxy:
        proxy.until("the proxy listens", lambda: listens(int(world.proxy.rpartition(":")[2])))
        assert call("dana", "POST", f"{world.proxy}/v3/clusters/{cluster}/topics", {"topic_name": "web"}) == 201
        world.expect(f"broker proxy Produce {TOPIC} denied")
        world.acl(f"--allow-principal User:proxy --operation Write --topic {TOPIC}")
        world.expect("proxy dana POST /v3/clusters/{cluster_id}/topics web done")
        record = {"value": {"type": "AVRO", "schema": '"long"', "data": 1}}
        assert call("dana", "POST", f"{world.proxy}/v3/clusters/{cluster}/topics/web/records", record) == 200
        [event] = world.expect("proxy dana register schema web-value web done")
        assert event["metadata"]["tenant_uid"] == cluster, event


def tutorial_with_the_least_rights_logs_no_denial(world: World) -> None:
    """The commands are those of the page, from its first topic to its schema."""
    world.acl("--allow-principal User:tess --producer --consumer --topic tutorial- --group readers --resource-pattern-type prefixed")
    until("the ACLs hold", lambda: "Created" in world.run("dana", "topics --create --topic tutorial-probe"))
    until("the broker has them", lambda: "tutorial-probe" in world.run("tess", "topics --list"))
    folder = world.folder / "tutorial"
    (folder / "bin").mkdir(parents=True)
    (folder / "bin" / "ottla").symlink_to(pathlib.Path(ottla_binary()).absolute())
    write_properties(folder / "tess.properties", world.login("tess") | {"schema.registry.url": world.registry, "basic.auth.user.info": f"tess:{PASSWORD}"})
    page = (REPOSITORY / "docs/start/tutorial.md").read_text().partition("## Write and read")[2].partition("## Find a record")[0]
    commands = re.sub(r" (greetings|orders)(?![.\w])", r" tutorial-\1", "".join(re.findall("```sh\n(.*?)```", page, re.DOTALL)))
    cache.debian_program("jq", "jq")
    User(folder, world.users.address, world.registry).run(f"ottla profile add lane --command-config tess.properties\n{commands}")
    world.expect("registry tess POST /subjects/{subject}/versions tutorial-orders-value done")
    equal(world.log_lines("audit of", "tess", 'result="denied'), [])


def console_shows_the_history_of_a_topic_a_group_and_a_user(world: World) -> None:
    browser = Browser(world.console)
    browser.post("/login", {"name": "dana", "password": PASSWORD})
    world.expect("console dana log in done")
    for path, shown, absent in [("/topics/orders/history", "retention.ms=7200000", "payments"),
                                ("/topics/orders/history?show=use", "Produce", "CreateTopics"),
                                ("/groups/billing/history", "OffsetCommit", "CreateTopics"),
                                ("/access/history?kind=topic&name=payments", "olga", "orders"),
                                ("/access/history?name=eve", "CreateAcls", "olga"),
                                ("/access/history?name=User:dana", "log in", "olga")]:
        words = browser.get(path).words
        assert shown in words and absent not in words, (path, words)
    # These pages have waited for a survey, which checks whether the registry demands a login.
    equal(world.log_lines("audit of registry: GET /config", "denied"), [])


def authorizer_logger_has_kafkas_lines(world: World) -> None:
    world.broker.tool("configs", "--alter", "--broker-logger", "2", "--add-config", "kafka.authorizer.logger=DEBUG")
    before = len(world.log_lines("User:eve is Allowed", "ListOffsets"))
    world.run("eve", "get-offsets --topic orders")
    line = ("Principal = User:eve is Allowed operation = DESCRIBE from host = 127.0.0.1 on resource = Topic:LITERAL:orders for request = "
            "ListOffsets with resourceRefCount = 1 based on rule MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=*, "
            "patternType=LITERAL, principal=User:eve, host=*, operation=ALL, permissionType=ALLOW])")
    assert before == 0 and world.log_lines("DEBUG", line), world.log_lines("User:eve is")
    world.broker.tool("configs", "--alter", "--broker-logger", "2", "--add-config", "kafka.authorizer.logger=INFO")


def changed_file_holds_for_open_connections_and_a_wrong_one_is_a_finding(world: World) -> None:
    dana = kafka().admin.AdminClient(world.users.client | world.login("dana"))
    world.groups.write_text("")
    until("the file is refused", lambda: world.log_lines("ottla.groups.file", "it is empty"))
    contains(world.broker.attempt("health", "--json").stdout, "groups-file-refused")
    assert "orders" in dana.list_topics().topics
    world.groups.write_text("ops=\r\n", encoding="utf-8-sig")
    until("dana has lost her rights", lambda: "orders" not in dana.list_topics().topics)
    contains(world.expect(f"broker Node:2 change groups {world.groups} done")[0]["message"], "-ops=User:dana")


def no_log_level_hides_who_has_set_it(world: World) -> None:
    world.broker.tool("configs", "--alter", "--broker-logger", "2", "--add-config", "root=ERROR")
    assert world.log_lines("audit of", "root=ERROR")


def stop_writes_the_counted_repeats(world: World) -> None:
    world.broker.stop()
    world.cluster.start_again([world.broker])
    assert sum(event["count"] for event in world.expect("broker eve DeleteTopics orders denied")) == 3
    world.expect("broker Node:2 stop done")
    world.expect("controller Node:1 start done")


def all_events_pass_the_published_schema_of_ocsf(world: World) -> None:
    ocsf = cache.python_module("ocsf_json_schema", "ocsf-json-schema==1.2.0")
    validator = cache.python_module("jsonschema", "jsonschema==4.26.0").Draft202012Validator
    events = world.events(0) + world.events(1)
    published = ocsf.OcsfJsonSchemaEmbedded(ocsf.get_ocsf_schema(version=events[0]["metadata"]["version"]))
    classes = {uid: validator(published.get_class_schema(name, [])) for uid, name in [(3002, "authentication"), (6003, "api_activity")]}
    for event in events:
        classes[event["class_uid"]].validate(event)
    assert not classes[events[0]["class_uid"]].is_valid(events[0] | {"type_uid": 1})


def kafkas_controller_grants_nothing_to_a_group(world: World) -> None:
    contains(world.run("dana", "topics --create --topic payments"), DENIED)


def kafka_opens_the_directory_and_our_controller_audits_its_clients(world: World) -> None:
    for node, server in (world.broker, "kafka"), (world.controller, "ottla"):
        node.stop()
        node.server = server
    world.controller.add_settings({"ottla.groups.file": world.groups})
    world.cluster.start_again(world.cluster.nodes)
    until("Kafka serves the topic", lambda: len(world.broker.ends(TOPIC)) == 2)
    contains(world.broker.tool("acls", "--list"), "Group:guests")
    world.expect("broker eve CreateTopics orders done")
    contains(world.run("dana", "topics --create --topic payments"), "Created")
    world.expect("controller dana CreateTopics payments done")


_UNDER_ANY_CONTROLLER: list[Story] = [
    forwarded_change_has_one_line_and_one_event_with_its_client,
    denial_for_a_group_holds_for_a_forwarded_request,
    super_user_cannot_write_or_shorten_the_topic,
]
OF_OTTLA: list[Story] = [
    *_UNDER_ANY_CONTROLLER,
    groups_of_the_file_and_of_a_token_reach_the_controller,
    logins_reads_writes_and_resets_are_in_the_topic,
    secrets_never_appear_and_names_stay_text,
    servers_inside_and_outside_of_the_broker_write_the_same_topic,
    console_shows_the_history_of_a_topic_a_group_and_a_user,
    tutorial_with_the_least_rights_logs_no_denial,
    authorizer_logger_has_kafkas_lines,
    changed_file_holds_for_open_connections_and_a_wrong_one_is_a_finding,
    no_log_level_hides_who_has_set_it,
    stop_writes_the_counted_repeats,
    all_events_pass_the_published_schema_of_ocsf,
]
WITH_KAFKA: list[Story] = [
    *_UNDER_ANY_CONTROLLER,
    kafkas_controller_grants_nothing_to_a_group,
    kafka_opens_the_directory_and_our_controller_audits_its_clients,
    authorizer_logger_has_kafkas_lines,
]
