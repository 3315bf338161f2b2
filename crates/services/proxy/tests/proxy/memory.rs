//! Requests that are small, and whose JSON, records or responses are not.

use super::script::run;

#[tokio::test]
async fn json_is_refused_by_its_memory_on_every_route() {
    let objects = format!("[{}0]", r#"{"a":0},"#.repeat(300_000));
    let numbers = format!("[{}0]", "0,".repeat(500_000));
    let script = format!(
        r#"POST ~/topics/t/records {{"value":{{"type":"JSON","data":{objects}}}}}
= 200 {{"error_code":413,"message":"*128 MiB of memory*"}}
POST ~/topics/t/records {{"value":{{"type":"JSON","data":{numbers}}}}}{{"value":{{"type":"JSON","data":1}}}}
= 200 {{"error_code":200}} {{"error_code":200}}
format json
POST /topics/t {{"records":[{{"value":{objects}}}]}}
= 413 {{"message":"*128 MiB of memory*"}}"#
    );
    Box::pin(run(&script)).await;
}

#[tokio::test]
async fn large_value_is_read_and_a_huge_one_is_refused() {
    let long = "x".repeat(100_000);
    let items = |count| vec!["{}"; count].join(",");
    let field = format!(r#"{{"name":"s","type":"string","default":"{long}"}}"#);
    let schema = format!(r#"{{"type":"array","items":{{"type":"record","name":"D","fields":[{field}]}}}}"#);
    let symbols = format!(r#"{{"type":"array","items":{{"type":"enum","name":"E","symbols":["{long}"]}}}}"#);
    let script = format!(
        r#"registry
broker num.partitions=1
POST ~/topics/d/records {{"value":{{"type":"AVRO","schema":{schema:?},"data":[{many}]}}}}
= 200 {{"error_code":400,"message":"*more than 16 MiB*"}}
POST ~/topics/t/records {{"value":{{"type":"AVRO","schema":{symbols:?},"data":[]}}}}
= 200 {{"value":{{"schema_id":2}}}}
POST ~/topics/t/records {{"value":{{"type":"BINARY","data":"AAAAAAIo{twenty}"}}}}{{"value":{{"type":"BINARY","data":"AAAAAALgEgAA{zeros}"}}}}
= 200 {{"offset":1}} {{"offset":2}}
format avro
POST /consumers/g {{"format":"avro","auto.offset.reset":"earliest","consumer.request.timeout.ms":30000}}
= 200 {{"base_uri":"$base"}}
POST @/assignments {{"partitions":[{{"topic":"t","partition":0}}]}}
= 204
GET @/records?timeout=30000
= 200 [{{"offset":0}},{{"offset":1}}]
GET @/records
= 408 {{"error_code":40801,"message":"*more than 32 MiB*"}}"#,
        many = items(1000),
        twenty = "A".repeat(28),
        zeros = "A".repeat(1600),
    );
    Box::pin(run(&script)).await;
}
