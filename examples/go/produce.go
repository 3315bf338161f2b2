package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produce writes three records, and waits for the acknowledgement of each.
func produce(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer client.Close()
	for _, pair := range [][2]string{{"en", "Hello"}, {"fr", "Bonjour"}, {"es", "Hola"}} {
		record := &kgo.Record{Topic: "greetings", Key: []byte(pair[0]), Value: []byte(pair[1])}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
		fmt.Printf("wrote %s: %s\n", record.Key, record.Value)
	}
	return nil
}
