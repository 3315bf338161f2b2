// A member of a share group with franz-go. interop/runner/share/members.py describes its arguments and lines.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var statuses = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

func main() {
	address, group, topic, pattern := os.Args[1], os.Args[2], os.Args[3], strings.Split(os.Args[4], ",")
	work, _ := strconv.Atoi(os.Args[5])
	stopped, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	// For each partition, whether all acknowledgements since the last poll were confirmed.
	var confirmed sync.Map
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(address, ",")...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.ShareMaxRecords(50), kgo.ShareMaxRecordsStrict(), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, result := range results {
				if result.Err == nil {
					confirmed.LoadOrStore(result.Partition, true)
				} else {
					confirmed.Store(result.Partition, false)
				}
			}
		}))
	if err != nil {
		panic(err)
	}
	defer client.Close()
	for stopped.Err() == nil {
		fetches := client.PollFetches(stopped)
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Fprintln(os.Stderr, err) })
		records := fetches.Records()
		confirmed.Clear()
		for _, record := range records {
			fmt.Println("got", record.Partition, record.Offset, time.Now().UnixMilli(), string(record.Key))
		}
		time.Sleep(time.Duration(work) * time.Millisecond)
		for _, record := range records {
			record.Ack(statuses[decision(pattern, record)])
		}
		if client.FlushAcks(context.Background()) != nil {
			continue
		}
		for _, record := range records {
			if ok, _ := confirmed.Load(record.Partition); ok == true {
				fmt.Println("confirmed", record.Partition, record.Offset, time.Now().UnixMilli(), decision(pattern, record))
			}
		}
	}
}

func decision(pattern []string, record *kgo.Record) string {
	entry := pattern[record.Offset%int64(len(pattern))]
	if entry != "retry" {
		return entry
	}
	if record.DeliveryCount() == 1 {
		return "release"
	}
	return "accept"
}
