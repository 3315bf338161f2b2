use super::world::{News, World, until};
use ottla_connect::task::Target;
use serde_json::json;
use std::sync::Arc;

/// Configs, each with a part of its only error.
const WRONG: &str = r#"
FileStreamSource topic=t flie=x => Unknown configuration "flie". Did you mean "file"?
FileStreamSource topic=t batch.size=x => Invalid value x for configuration batch.size: Not a number of type INT
FileStreamSink topics=t exactly.once.support=required => does not support exactly-once semantics
FileStreamSink topics.regex=d.* errors.deadletterqueue.topic.name=dead => may not be matched by the regex
Counter value.converter=Avro => Missing required configuration "value.converter.schema.registry.url"
Counter header.converter=Avro => Class Avro could not be found. Available classes are: org.apache.kafka
Counter value.converter=Json value.converter.schema.enable=false => Did you mean "value.converter.schemas.enable"?
Counter value.converter=Json value.converter.schemas.enable=no => configuration value.converter.schemas.enable: Expected
Counter transforms=t => Missing required configuration "transforms.t.type"
Counter transforms=t transforms.t.type=RegexRouter transforms.t.regex=( transforms.t.replacement=x => transforms.t.regex: Invalid regex
Counter transforms=t transforms.t.type=Filter transforms.t.predicate=p => Add this alias to 'predicates'
Counter topic.creation.default.partitions=1 => "topic.creation.default.replication.factor" which has no default
Counter transaction.boundary=connector => does not support connector-defined transaction boundaries
Counter producer.override.acks=1 => The 'Principal' policy does not allow 'acks'
Counter password=guess => is wrong
Counter password=${dir:DIR:none} => password cannot be read"#;

#[tokio::test]
async fn each_wrong_setting_gets_one_error_that_names_it() {
    let world = World::with("connector.client.config.override.policy=Principal", &[]).await;
    for (config, expected) in WRONG.lines().filter_map(|line| line.split_once(" => ")) {
        let infos = world.runner.validate(&world.config(config)).await.unwrap();
        let errors: Vec<&str> = infos.errors().collect();
        assert!(infos.error_count == 1 && errors[0].contains(expected), "{config}: {errors:?}");
    }
    assert_eq!(world.runner.validate(&world.config("Counter owner=me")).await.unwrap().error_count, 0);
    assert!(world.runner.validate(&world.config("Nothing")).await.unwrap_err().contains("[Counter, Table, org."));
}

#[tokio::test]
async fn value_of_a_provider_is_in_no_validation_trace_or_task_config() {
    let (world, planned) = (World::start().await, Arc::new(News::default()));
    world.append("key", "s3cr\"et\n");
    for setting in ["password", "end", "tasks.max", "value.converter", "producer.override.linger.ms"] {
        let config = format!("Counter errors.restart.max=0 {setting}=${{dir:DIR:key}}");
        let infos = world.runner.validate(&world.config(&config)).await.unwrap();
        let (_task, news) = world.run(&config);
        news.fails_with("[hidden]").await;
        assert!(infos.error_count > 0 && !format!("{infos:?} {:?}", news.states).contains("s3cr"), "{setting}");
    }
    let _connector =
        world.runner.start_connector(world.config("Counter targets=${dir:DIR:key}"), Target::Paused, planned.clone());
    until("a task", async || planned.tasks.lock().len() == 1).await;
    assert!(!format!("{:?}", planned.tasks).contains("s3cr"));
}

#[tokio::test]
async fn altered_offset_must_fit_the_cursor() {
    let world = World::start().await;
    let check = |cursor| world.runner.check_offsets(&world.config("Counter"), vec![(json!({"topic": "a"}), cursor)]);
    assert!(check(Some(json!({"next": 1}))).is_ok() && check(None).is_ok());
    assert!(check(Some(json!({"nxt": 1}))).unwrap_err().to_string().ends_with("missing field `next`"));
}
