package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queue takes three jobs from a queue. It accepts a job that is a number, and rejects any other.
func queue(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	if err != nil {
		return err
	}
	defer client.Close()
	for done := 0; done < 3; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if _, err := strconv.Atoi(string(record.Value)); err == nil {
				record.Ack(kgo.AckAccept)
				fmt.Printf("accepted %s\n", record.Value)
			} else {
				record.Ack(kgo.AckReject)
				fmt.Printf("rejected %s\n", record.Value)
			}
			done++
		}
	}
	return client.FlushAcks(ctx)
}
