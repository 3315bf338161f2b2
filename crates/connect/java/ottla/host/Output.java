package ottla.host;

import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.IdentityHashMap;
import java.util.Map;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.data.Date;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Time;
import org.apache.kafka.connect.errors.DataException;

/** Writes a batch for the worker. An item begins with true, or with false and the reason for its refusal. */
final class Output {
    /** The worker's limit. It also ends a schema that contains itself. */
    private static final int DEPTH_MAX = 100;

    private final Map<Schema, Integer> numbers = new IdentityHashMap<>();
    private Output definitions;
    private ByteBuffer bytes;
    private int itemStart;
    private int depth;

    Output(int expectedLength) {
        bytes = ByteBuffer.allocate(expectedLength + 256);
    }

    void beginItem() {
        itemStart = bytes.position();
        count(0);
        value(null, true);
    }

    void refuseItem(String reason) {
        depth = 0;
        bytes.position(itemStart + Integer.BYTES);
        value(null, false);
        text(reason);
    }

    void endItem() {
        bytes.putInt(itemStart, bytes.position() - itemStart - Integer.BYTES);
    }

    byte[] finish() {
        ByteBuffer head = definitions == null ? ByteBuffer.allocate(0) : definitions.bytes.flip();
        return ByteBuffer.allocate(Integer.BYTES + head.limit() + bytes.position()).putInt(numbers.size()).put(head).put(bytes.flip()).array();
    }

    private ByteBuffer room(int length) {
        if (bytes.remaining() < length) {
            bytes = ByteBuffer.allocate(2 * bytes.capacity() + length).put(bytes.flip());
        }
        return bytes;
    }

    private ByteBuffer tag(Tag tag) {
        return room(1 + Long.BYTES).put((byte) tag.ordinal());
    }

    int count(int count) {
        room(Integer.BYTES).putInt(count);
        return count;
    }

    String text(String text) {
        blob(text.getBytes(StandardCharsets.UTF_8));
        return text;
    }

    private void blob(byte[] blob) {
        room(Integer.BYTES + blob.length).putInt(blob.length).put(blob);
    }

    void data(Schema declared, Object value) {
        Schema schema = declared == null && value instanceof Struct struct ? struct.schema() : declared;
        if (schema != null && !numbers.containsKey(schema)) {
            Output definition = new Output(0);
            definition.schema(schema);
            definitions = definitions == null ? new Output(0) : definitions;
            definitions.blob(Arrays.copyOf(definition.bytes.array(), definition.bytes.position()));
            numbers.put(schema, numbers.size() + 1);
        }
        count(schema == null ? 0 : numbers.get(schema));
        value(schema, value);
    }

    private void descend() {
        if (++depth > DEPTH_MAX) {
            throw new DataException("a value or schema is nested more than " + DEPTH_MAX + " levels deep");
        }
    }

    private void schema(Schema schema) {
        descend();
        tag(Tag.valueOf(schema.type().name()));
        if (schema.type() == Schema.Type.MAP) {
            schema(schema.keySchema());
        }
        if (schema.type() == Schema.Type.MAP || schema.type() == Schema.Type.ARRAY) {
            schema(schema.valueSchema());
        }
        if (schema.type() == Schema.Type.STRUCT) {
            count(schema.fields().size());
            for (Field field : schema.fields()) {
                text(field.name());
                schema(field.schema());
            }
        }
        depth--;
        value(null, schema.isOptional());
        value(null, schema.name());
        value(null, schema.version());
        value(null, schema.doc());
        Map<String, String> parameters = schema.parameters() == null ? Map.of() : schema.parameters();
        count(parameters.size());
        parameters.forEach((name, text) -> {
            text(name);
            text(String.valueOf(text));
        });
        value(schema, schema.defaultValue());
    }

    void value(Schema schema, Object value) {
        if (value == null) {
            tag(Tag.NULL);
        } else if (value instanceof String text) {
            tag(Tag.STRING);
            text(text);
        } else if (value instanceof Number number) {
            number(number);
        } else if (value instanceof Boolean flag) {
            tag(Tag.BOOLEAN).put((byte) (flag ? 1 : 0));
        } else if (value instanceof byte[] || value instanceof ByteBuffer) {
            tag(Tag.BYTES);
            blob(value instanceof ByteBuffer buffer ? Utils.toArray(buffer) : (byte[]) value);
        } else if (value instanceof java.util.Date date) {
            time(schema == null ? null : schema.name(), date.getTime());
        } else {
            descend();
            container(schema, value);
            depth--;
        }
    }

    private void number(Number number) {
        if (number instanceof Integer) {
            tag(Tag.INT32).putInt(number.intValue());
        } else if (number instanceof Long) {
            tag(Tag.INT64).putLong(number.longValue());
        } else if (number instanceof Double) {
            tag(Tag.FLOAT64).putDouble(number.doubleValue());
        } else if (number instanceof Float) {
            tag(Tag.FLOAT32).putFloat(number.floatValue());
        } else if (number instanceof Short) {
            tag(Tag.INT16).putShort(number.shortValue());
        } else if (number instanceof Byte) {
            tag(Tag.INT8).put(number.byteValue());
        } else if (number instanceof BigDecimal decimal) {
            tag(Tag.DECIMAL);
            blob(decimal.unscaledValue().toByteArray());
            count(decimal.scale());
        } else {
            throw foreign(number);
        }
    }

    private void time(String logical, long ms) {
        if (Date.LOGICAL_NAME.equals(logical)) {
            tag(Tag.DATE).putInt((int) Math.floorDiv(ms, Tag.DAY_MS));
        } else if (Time.LOGICAL_NAME.equals(logical)) {
            tag(Tag.TIME).putInt((int) ms);
        } else {
            tag(Tag.TIMESTAMP).putLong(ms);
        }
    }

    /** The worker's structs follow their schema by position, so one without a schema becomes a map. */
    private void container(Schema schema, Object value) {
        if (value instanceof Struct struct) {
            Schema layout = schema == null ? struct.schema() : schema;
            tag(schema == null ? Tag.MAP : Tag.STRUCT).putInt(layout.fields().size());
            for (Field field : layout.fields()) {
                if (schema == null) {
                    value(null, field.name());
                }
                value(schema == null ? null : field.schema(), struct.getWithoutDefault(field.name()));
            }
        } else if (value instanceof Map<?, ?> map) {
            tag(Tag.MAP).putInt(map.size());
            map.forEach((key, entry) -> {
                value(schema == null ? null : schema.keySchema(), key);
                value(schema == null ? null : schema.valueSchema(), entry);
            });
        } else if (value instanceof Collection<?> items) {
            tag(Tag.ARRAY).putInt(items.size());
            items.forEach(item -> value(schema == null ? null : schema.valueSchema(), item));
        } else {
            throw foreign(value);
        }
    }

    private static DataException foreign(Object value) {
        return new DataException(value.getClass().getName() + " is none of Connect's types");
    }
}
