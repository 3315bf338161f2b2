"""Writes to two topics in one transaction. Consumers with read_committed see both records or neither."""
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": "localhost:9092", "transactional.id": "billing"})
producer.init_transactions()
producer.begin_transaction()
producer.produce("invoices", value="invoice 42")
producer.produce("payments", value="payment 42")
producer.commit_transaction()
print("committed")
