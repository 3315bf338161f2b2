import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import org.apache.avro.Schema.Parser;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

static final ObjectMapper JSON = new ObjectMapper();

/**
 * Registers an Avro schema, writes a purchase with it, and reads the first purchase of the topic.
 *
 * <p>A value is the byte 0, the id of the schema, and the Avro data, as Confluent's KafkaAvroSerializer writes it.
 */
void main() throws Exception {
    var schema = SchemaBuilder.record("Purchase").fields().requiredString("customer").requiredLong("cents").endRecord();
    var purchase = new GenericRecordBuilder(schema).set("customer", "Ada").set("cents", 1250L).build();
    Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "auto.offset.reset", "earliest");
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
        producer.send(new ProducerRecord<>("purchases", encode(purchase))).get();
    }
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        consumer.assign(List.of(new TopicPartition("purchases", 0)));
        var first = decode(consumer.poll(Duration.ofMinutes(1)).iterator().next().value());
        IO.println(first.get("customer") + " paid " + first.get("cents") + " cents");
    }
}

byte[] encode(GenericRecord record) throws Exception {
    var body = BodyPublishers.ofString(JSON.writeValueAsString(Map.of("schema", record.getSchema().toString())));
    int id = call(registry("/subjects/purchases-value/versions").POST(body)).get("id").asInt();
    var out = new ByteArrayOutputStream();
    out.write(ByteBuffer.allocate(5).put((byte) 0).putInt(id).array());
    new GenericDatumWriter<>(record.getSchema()).write(record, EncoderFactory.get().directBinaryEncoder(out, null));
    return out.toByteArray();
}

GenericRecord decode(byte[] value) throws Exception {
    int id = ByteBuffer.wrap(value).getInt(1);
    var schema = new Parser().parse(call(registry("/schemas/ids/" + id)).get("schema").asText());
    var decoder = DecoderFactory.get().binaryDecoder(value, 5, value.length - 5, null);
    return new GenericDatumReader<GenericRecord>(schema).read(null, decoder);
}

HttpRequest.Builder registry(String path) {
    return HttpRequest.newBuilder(URI.create("http://localhost:8081" + path)).header("Content-Type", "application/json");
}

JsonNode call(HttpRequest.Builder request) throws Exception {
    var response = HttpClient.newHttpClient().send(request.build(), BodyHandlers.ofString());
    if (response.statusCode() != 200) {
        throw new IllegalStateException(response.body());
    }
    return JSON.readTree(response.body());
}
