package main

import (
	"context"
	"fmt"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const purchaseSchema = `{"type": "record", "name": "Purchase",
	"fields": [{"name": "customer", "type": "string"}, {"name": "cents", "type": "long"}]}`

type purchase struct {
	Customer string `avro:"customer"`
	Cents    int64  `avro:"cents"`
}

// schema registers an Avro schema, writes a purchase with it, and reads the first purchase of the topic.
func schema(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.ConsumeTopics("purchases"), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer client.Close()
	serde, err := register(ctx)
	if err != nil {
		return err
	}
	record := &kgo.Record{Topic: "purchases", Value: serde.MustEncode(purchase{Customer: "Ada", Cents: 1250})}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err
	}
	var first purchase
	if err := serde.Decode(fetches.Records()[0].Value, &first); err != nil {
		return err
	}
	fmt.Printf("%s paid %d cents\n", first.Customer, first.Cents)
	return nil
}

// register returns the encoder and decoder of purchases, with the id that the registry gives their schema.
func register(ctx context.Context) (*sr.Serde, error) {
	registry, err := sr.NewClient(sr.URLs("http://localhost:8081"))
	if err != nil {
		return nil, err
	}
	registered, err := registry.CreateSchema(ctx, "purchases-value", sr.Schema{Schema: purchaseSchema})
	if err != nil {
		return nil, err
	}
	parsed := avro.MustParse(purchaseSchema)
	serde := sr.NewSerde()
	serde.Register(registered.ID, purchase{},
		sr.EncodeFn(func(value any) ([]byte, error) { return avro.Marshal(parsed, value) }),
		sr.DecodeFn(func(data []byte, value any) error { return avro.Unmarshal(parsed, data, value) }))
	return serde, nil
}
