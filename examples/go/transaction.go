package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transaction writes to two topics in one transaction. Consumers with read_committed see both records or neither.
func transaction(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.TransactionalID("billing"), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	invoice := &kgo.Record{Topic: "invoices", Value: []byte("invoice 42")}
	payment := &kgo.Record{Topic: "payments", Value: []byte("payment 42")}
	if err := client.ProduceSync(ctx, invoice, payment).FirstErr(); err != nil {
		return errors.Join(err, client.EndTransaction(ctx, kgo.TryAbort))
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	fmt.Println("committed")
	return nil
}
