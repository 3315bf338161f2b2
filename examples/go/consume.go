package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consume reads three records as a member of a group. The next run continues after them.
func consume(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("greetings"))
	if err != nil {
		return err
	}
	defer client.Close()
	for read := 0; read < 3; {
		fetches := client.PollRecords(ctx, 3-read)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			fmt.Printf("read %s: %s\n", record.Key, record.Value)
			read++
		}
	}
	return client.CommitUncommittedOffsets(ctx)
}
