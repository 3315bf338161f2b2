// Starts a producer or a consumer of franz-go, Sarama or kafka-go with its defaults for each line of input.
// runner/mirrors/restarts.py has the protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

var forever = context.Background()

var applications = map[string]func(address, topic string) error{
	"franz-go produce": franzProduce,
	"franz-go consume": franzConsume,
	"sarama produce":   saramaProduce,
	"sarama consume":   saramaConsume,
	"kafka-go produce": kafkaGoProduce,
	"kafka-go consume": kafkaGoConsume,
}

func main() {
	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		go run(words[0], words[1], words[2])
	}
}

func run(verb, address, topic string) {
	if err := applications[os.Args[1]+" "+verb](address, topic); err != nil {
		fmt.Println(topic, verb, "failed", err)
	} else {
		fmt.Println(topic, verb, "done")
	}
}

func sendAll(send func(value []byte) error) error {
	for _, value := range []string{"0", "1", "2"} {
		if err := send([]byte(value)); err != nil {
			return err
		}
	}
	return nil
}

func franzProduce(address, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return err
	}
	return sendAll(func(value []byte) error {
		return client.ProduceSync(forever, &kgo.Record{Topic: topic, Value: value}).FirstErr()
	})
}

func franzConsume(address, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))
	for err == nil {
		fetches := client.PollFetches(forever)
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(topic, "consume", record.Offset) })
		err = fetches.Err()
	}
	return err
}

func saramaProduce(address, topic string) error {
	producer, err := sarama.NewSyncProducer([]string{address}, nil)
	if err != nil {
		return err
	}
	return sendAll(func(value []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value)})
		return err
	})
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(message.Topic, "consume", message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

func saramaConsume(address, topic string) error {
	group, err := sarama.NewConsumerGroup([]string{address}, topic, nil)
	for err == nil {
		err = group.Consume(forever, []string{topic}, printer{})
	}
	return err
}

func kafkaGoProduce(address, topic string) error {
	writer := &kafka.Writer{Addr: kafka.TCP(address), Topic: topic, Transport: &kafka.Transport{}}
	return sendAll(func(value []byte) error { return writer.WriteMessages(forever, kafka.Message{Value: value}) })
}

func kafkaGoConsume(address, topic string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{address}, GroupID: topic, Topic: topic})
	for {
		message, err := reader.ReadMessage(forever)
		if err != nil {
			return err
		}
		fmt.Println(topic, "consume", message.Offset)
	}
}
