package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// startOttla returns the address of an empty broker that ends with the test.
func startOttla(t *testing.T) string {
	ottla := exec.Command("ottla", "--temporary")
	ottla.Stderr = os.Stderr
	input, err := ottla.StdinPipe()
	require(t, err)
	output, err := ottla.StdoutPipe()
	require(t, err)
	require(t, ottla.Start())
	t.Cleanup(func() {
		require(t, input.Close())
		require(t, ottla.Wait())
	})
	var addresses struct {
		BootstrapServers string `json:"bootstrap_servers"`
	}
	require(t, json.NewDecoder(output).Decode(&addresses))
	return addresses.BootstrapServers
}

func require(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOrderIsReadBack(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(startOttla(t)), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	require(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	require(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr())
	fetches := client.PollRecords(ctx, 1)
	require(t, fetches.Err())
	if order := string(fetches.Records()[0].Value); order != "tea" {
		t.Fatalf("read %q", order)
	}
}
