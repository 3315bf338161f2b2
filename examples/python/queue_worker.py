"""Takes three jobs from a queue. It accepts a job that is a number, and rejects any other."""
from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

consumer = ShareConsumer({"bootstrap.servers": "localhost:9092", "group.id": "workers", "share.acknowledgement.mode": "explicit"})
consumer.subscribe(["jobs"])
done = 0
while done < 3:
    for record in consumer.poll(1):
        if record.error():
            raise KafkaException(record.error())
        job = record.value().decode()
        consumer.acknowledge(record, AcknowledgeType.ACCEPT if job.isdigit() else AcknowledgeType.REJECT)
        print("accepted" if job.isdigit() else "rejected", job)
        done += 1
consumer.commit_sync(10)
consumer.close()
