#!/bin/bash
# The calls of a first hour with the REST proxy, as curl sends them. Usage: curl.sh URL
set -euo pipefail
url=$1
json='Content-Type: application/json'
v2='Content-Type: application/vnd.kafka.v2+json'

call() { curl --silent --show-error --noproxy '*' --max-time 90 "$@"; }

# expect NAME TEXT CURL_ARGUMENTS...: the response must have TEXT.
expect() {
    local name=$1 text=$2 got
    shift 2
    got=$(call --include "$@")
    [[ $got == *"$text"* ]] || { echo "FAIL curl: $name: $text is not in ${got//[$'\r\n']/ }"; exit 1; }
    echo "ok   curl: $name"
}

cluster=$url/v3/clusters/$(call "$url/v3/clusters" | sed 's/.*"cluster_id":"\([^"]*\)".*/\1/')
records=$cluster/topics/purchases/records
expect 'create a topic' '201 Created' -H "$json" --data '{"topic_name":"purchases","partitions_count":1}' "$cluster/topics"
expect 'a topic that exists' '"error_code":40002' -H "$json" --data '{"topic_name":"purchases"}' "$cluster/topics"
expect 'only validate a topic' '200 OK' -H "$json" --data '{"topic_name":"other","validate_only":true}' "$cluster/topics"
expect 'produce with v3' '"offset":0' -H "$json" --data '{"value":{"type":"JSON","data":{"n":0}}}' "$records"
expect 'set a config' '204 No Content' -X PUT -H "$json" --data '{"value":"86400000"}' "$cluster/topics/purchases/configs/retention.ms"
expect 'validate a wrong config' '"error_code":40002' -H "$json" \
    --data '{"data":[{"name":"retention.ms","value":"soon"}],"validate_only":true}' "$cluster/topics/purchases/configs:alter"
expect 'configs of brokers' '"name":"log.dirs"' "$cluster/brokers/-/configs"
seq 2000 | sed 's/.*/{"value":{"type":"JSON","data":{"n":&}}}/' |
    expect 'produce a stream from a pipe' '"offset":2000' -X POST -H "$json" --upload-file - "$records"
expect 'produce with v2' '"offset":2001' -H 'Content-Type: application/vnd.kafka.json.v2+json' \
    --data '{"records":[{"key":"jsmith","value":"alarm clock"}]}' "$url/topics/purchases"
expect 'a missing Content-Type' '"error_code":415' --data '{}' "$records"
expect 'search' '"offset":1999' --get --data-urlencode 'filter=value.n == 1999' "$records"

instance=$url/consumers/cg1/instances/ci1
expect 'create a consumer' "\"base_uri\":\"$instance\"" -H "$v2" \
    --data '{"name":"ci1","format":"json","auto.offset.reset":"earliest"}' "$url/consumers/cg1"
expect 'subscribe' '204 No Content' -H "$v2" --data '{"topics":["purchases"]}' "$instance/subscription"
expect 'consume' '"value":{"n":0},"partition":0,"offset":0}]' -H 'Accept: application/vnd.kafka.json.v2+json' \
    "$instance/records?timeout=60000&max_bytes=7"
expect 'show the group' '"state":"' "$cluster/consumer-groups/cg1"
expect 'delete the consumer' '204 No Content' -X DELETE -H "$v2" "$instance"
expect 'only the returned record is committed' '"total_lag":2001' "$cluster/consumer-groups/cg1/lag-summary"
expect 'delete the topic' '204 No Content' -X DELETE "$cluster/topics/purchases"
