// Command go is franz-go on a secured listener: `go served|refused SETTINGS TOPIC`, with the settings of runner/security.py.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const records = 100

func main() {
	expected, given, topic := os.Args[1], read(os.Args[2]), os.Args[3]
	patience, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	options := append(secured(given), kgo.SeedBrokers(given["address"]))
	if expected == "refused" {
		client, err := kgo.NewClient(options...)
		must(err)
		if client.Ping(patience) == nil {
			must(errors.New("the client is served"))
		}
		must(patience.Err())
		return
	}
	partition := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}
	client, err := kgo.NewClient(append(options, kgo.ConsumePartitions(partition))...)
	must(err)
	create(patience, client, topic)
	for number := range records {
		client.Produce(patience, &kgo.Record{Topic: topic, Value: []byte(strconv.Itoa(number))}, func(_ *kgo.Record, err error) { must(err) })
	}
	must(client.Flush(patience))
	for next := 0; next < records; {
		fetched := client.PollFetches(patience)
		must(fetched.Err())
		fetched.EachRecord(func(record *kgo.Record) {
			if string(record.Value) != strconv.Itoa(next) {
				must(fmt.Errorf("record %d is %s", next, record.Value))
			}
			next++
		})
	}
}

func create(patience context.Context, client *kgo.Client, topic string) {
	request := kmsg.NewPtrCreateTopicsRequest()
	one := kmsg.NewCreateTopicsRequestTopic()
	one.Topic, one.NumPartitions, one.ReplicationFactor = topic, 1, 1
	request.Topics = append(request.Topics, one)
	response, err := request.RequestWith(patience, client)
	must(err)
	if code := response.Topics[0].ErrorCode; code != 0 {
		must(fmt.Errorf("the topic is refused with code %d", code))
	}
}

func secured(given map[string]string) []kgo.Opt {
	var options []kgo.Opt
	if strings.HasSuffix(given["protocol"], "SSL") {
		pem, err := os.ReadFile(given["ca"])
		must(err)
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(pem)
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if wanted := given["key.exchange"]; wanted != "" && state.CurveID.String() != wanted {
				return fmt.Errorf("the key exchange is %v, not %s", state.CurveID, wanted)
			}
			return nil
		}
		if given["certificate"] != "" {
			own, err := tls.LoadX509KeyPair(given["certificate"], given["key"])
			must(err)
			config.Certificates = []tls.Certificate{own}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	user, password := given["user"], given["password"]
	switch given["mechanism"] {
	case "OAUTHBEARER":
		token, err := os.ReadFile(given["token"])
		must(err)
		options = append(options, kgo.SASL(oauth.Auth{Token: string(token)}.AsMechanism()))
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	return options
}

func read(path string) map[string]string {
	text, err := os.ReadFile(path)
	must(err)
	given := map[string]string{}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		name, value, _ := strings.Cut(line, "=")
		given[name] = value
	}
	return given
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
