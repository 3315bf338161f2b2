package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Configurable;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.RetriableException;
import org.apache.kafka.connect.header.ConnectHeaders;
import org.apache.kafka.connect.runtime.AbstractHerder;
import org.apache.kafka.connect.runtime.rest.entities.ConfigInfos;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.storage.HeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** A converter, transform or predicate of a built-in connector. It takes a batch of items, and returns a result for each. */
@SuppressWarnings({"rawtypes", "unchecked"})
final class Stage {
    private final Map<ByteBuffer, Schema> knownSchemas = new HashMap<>();
    private Object plugin;
    private volatile Thread working;

    /** Returns the plug-in's settings with their errors. If there are none, it also tries to configure the plug-in. */
    Map<String, Object> check(Catalogue catalogue, JsonNode order) throws ReflectiveOperationException {
        instantiate(catalogue, order);
        try {
            ConfigDef rows = switch (order.get("kind").asText()) {
                case "transformation" -> ((Transformation) plugin).config();
                case "predicate" -> ((Predicate) plugin).config();
                case "converter" -> ((Converter) plugin).config();
                default -> ((HeaderConverter) plugin).config();
            };
            rows = rows == null ? new ConfigDef() : rows;
            ConfigInfos infos = AbstractHerder.generateResult("", rows.configKeys(), rows.validate(Link.texts(order.get("settings"))), List.of());
            try {
                if (infos.errorCount() == 0) {
                    configure(order);
                }
                return Map.of("infos", infos, "errors", Map.of());
            } catch (Exception error) {
                return Map.of("infos", infos, "errors", Map.of("", Link.summary(error)));
            }
        } finally {
            close();
        }
    }

    synchronized Object open(Catalogue catalogue, JsonNode order) throws ReflectiveOperationException {
        instantiate(catalogue, order);
        configure(order);
        Catalogue.giveMetrics(plugin);
        return null;
    }

    private void instantiate(Catalogue catalogue, JsonNode order) throws ReflectiveOperationException {
        plugin = catalogue.instantiate(order.get("class").asText(), order.path("connector").textValue());
        Thread.currentThread().setContextClassLoader(plugin.getClass().getClassLoader());
    }

    private void configure(JsonNode order) {
        Map<String, String> settings = Link.texts(order.get("settings"));
        if (order.get("kind").asText().equals("converter")) {
            boolean isKey = settings.remove("converter.type").equals("key");
            ((Converter) plugin).configure(settings, isKey);
        } else {
            ((Configurable) plugin).configure(settings);
        }
    }

    /** A retriable error ends the whole call, because an outage must not turn good records into dead letters. */
    synchronized byte[] apply(String verb, byte[] batch) {
        working = Thread.currentThread();
        working.setContextClassLoader(plugin.getClass().getClassLoader());
        try {
            Input input = new Input(batch, knownSchemas);
            Output output = new Output(batch.length);
            while (input.nextItem()) {
                output.beginItem();
                try {
                    applyOne(verb, input, output);
                } catch (RetriableException | org.apache.kafka.common.errors.RetriableException outage) {
                    throw outage;
                } catch (Exception bad) {
                    output.refuseItem(Link.summary(bad));
                }
                output.endItem();
            }
            return output.finish();
        } finally {
            working = null;
        }
    }

    private void applyOne(String verb, Input input, Output output) {
        switch (verb) {
            case "transform" -> write(((Transformation) plugin).apply(record(input)), output);
            case "test" -> output.value(null, ((Predicate) plugin).test(record(input)));
            case "encode" -> {
                String topic = input.text();
                Headers headers = rawHeaders(input);
                SchemaAndValue data = input.data();
                output.value(null, ((Converter) plugin).fromConnectData(topic, headers, data.schema(), data.value()));
                output.count(headers.toArray().length);
                for (Header header : headers) {
                    output.text(header.key());
                    output.value(null, header.value());
                }
            }
            case "decode" -> write(((Converter) plugin).toConnectData(input.text(), rawHeaders(input), (byte[]) input.value(null)), output);
            case "encode_headers" -> {
                String topic = input.text();
                for (int left = output.count(input.count()); left > 0; left--) {
                    String name = output.text(input.text());
                    SchemaAndValue data = input.data();
                    output.value(null, ((HeaderConverter) plugin).fromConnectHeader(topic, name, data.schema(), data.value()));
                }
            }
            case "decode_headers" -> {
                String topic = input.text();
                for (int left = output.count(input.count()); left > 0; left--) {
                    write(((HeaderConverter) plugin).toConnectHeader(topic, output.text(input.text()), (byte[]) input.value(null)), output);
                }
            }
            default -> throw new AssertionError(verb);
        }
    }

    private static Headers rawHeaders(Input input) {
        Headers headers = new RecordHeaders();
        for (int left = input.count(); left > 0; left--) {
            headers.add(input.text(), (byte[]) input.value(null));
        }
        return headers;
    }

    /** Only the records of a sink have an offset, and their original place. */
    private static ConnectRecord record(Input input) {
        String topic = input.text();
        Integer partition = (Integer) input.value(null);
        Long timestamp = (Long) input.value(null);
        Long offset = (Long) input.value(null);
        SchemaAndValue key = input.data();
        SchemaAndValue value = input.data();
        ConnectHeaders headers = new ConnectHeaders();
        for (int left = input.count(); left > 0; left--) {
            headers.add(input.text(), input.data());
        }
        if (offset == null) {
            return new SourceRecord(Map.of(), Map.of(), topic, partition, key.schema(), key.value(), value.schema(), value.value(), timestamp, headers);
        }
        String originalTopic = input.text();
        Integer originalPartition = (Integer) input.value(null);
        TimestampType type = (Boolean) input.value(null) ? TimestampType.LOG_APPEND_TIME : TimestampType.CREATE_TIME;
        return new SinkRecord(topic, partition == null ? originalPartition : partition, key.schema(), key.value(), value.schema(),
            value.value(), offset, timestamp, type, headers, originalTopic, originalPartition, offset);
    }

    private static void write(ConnectRecord<?> record, Output output) {
        output.value(null, record != null);
        if (record == null) {
            return;
        }
        output.text(java.util.Objects.requireNonNull(record.topic(), "the transform returns a record without a topic"));
        output.value(null, record.kafkaPartition());
        output.value(null, record.timestamp());
        output.data(record.keySchema(), record.key());
        output.data(record.valueSchema(), record.value());
        output.count(record.headers().size());
        for (org.apache.kafka.connect.header.Header header : record.headers()) {
            output.text(header.key());
            output.data(header.schema(), header.value());
        }
    }

    private static void write(SchemaAndValue data, Output output) {
        output.data(data == null ? null : data.schema(), data == null ? null : data.value());
    }

    /** Interrupts a batch for which no task waits any more. */
    Object close() {
        Thread thread = working;
        if (thread != null) {
            thread.interrupt();
        }
        synchronized (this) {
            Utils.maybeCloseQuietly(plugin, "a step of a built-in connector");
        }
        return null;
    }
}
