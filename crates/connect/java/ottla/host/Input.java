package ottla.host;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.connect.data.ConnectSchema;
import org.apache.kafka.connect.data.Date;
import org.apache.kafka.connect.data.Decimal;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Time;
import org.apache.kafka.connect.data.Timestamp;

/** Reads a batch from the worker. */
final class Input {
    private static final int KNOWN_SCHEMAS_MAX = 1000;

    private final ByteBuffer bytes;
    private final List<ByteBuffer> definitions = new ArrayList<>();
    private final Map<ByteBuffer, Schema> known;
    private final Schema[] schemas;
    private int itemEnd;

    /** A schema that `known` has from an earlier batch stays the same object, which the caches of plug-ins find quickly. */
    Input(byte[] batch, Map<ByteBuffer, Schema> known) {
        bytes = ByteBuffer.wrap(batch);
        this.known = known;
        for (int left = count(); left > 0; left--) {
            definitions.add(ByteBuffer.wrap(blob()));
        }
        schemas = new Schema[definitions.size()];
        itemEnd = bytes.position();
    }

    private Input(ByteBuffer definition) {
        bytes = definition.duplicate();
        known = null;
        schemas = null;
    }

    boolean nextItem() {
        if (!bytes.position(itemEnd).hasRemaining()) {
            return false;
        }
        itemEnd = count() + bytes.position();
        return true;
    }

    int count() {
        return bytes.getInt();
    }

    String text() {
        int length = count();
        bytes.position(bytes.position() + length);
        return new String(bytes.array(), bytes.position() - length, length, StandardCharsets.UTF_8);
    }

    private byte[] blob() {
        byte[] blob = new byte[count()];
        bytes.get(blob);
        return blob;
    }

    SchemaAndValue data() {
        int at = count() - 1;
        if (at >= 0 && schemas[at] == null) {
            if (known.size() >= KNOWN_SCHEMAS_MAX) {
                known.clear();
            }
            schemas[at] = known.computeIfAbsent(definitions.get(at), definition -> new Input(definition).schema());
        }
        Schema schema = at < 0 ? null : schemas[at];
        return new SchemaAndValue(schema, value(schema));
    }

    private Schema schema() {
        Schema.Type type = Tag.ALL[bytes.get()].type;
        Schema keys = type == Schema.Type.MAP ? schema() : null;
        Schema values = type == Schema.Type.MAP || type == Schema.Type.ARRAY ? schema() : null;
        List<Field> fields = type == Schema.Type.STRUCT ? new ArrayList<>() : null;
        for (int left = fields == null ? 0 : count(); left > 0; left--) {
            fields.add(new Field(text(), fields.size(), schema()));
        }
        boolean isOptional = (Boolean) value(null);
        String name = (String) value(null);
        Integer version = (Integer) value(null);
        String doc = (String) value(null);
        Map<String, String> parameters = null;
        for (int left = count(); left > 0; left--) {
            parameters = parameters == null ? new LinkedHashMap<>() : parameters;
            parameters.put(text(), text());
        }
        Schema plain = new ConnectSchema(type, isOptional, null, name, version, doc, parameters, fields, keys, values);
        Object fallback = value(plain);
        return fallback == null ? plain : new ConnectSchema(type, isOptional, fallback, name, version, doc, parameters, fields, keys, values);
    }

    Object value(Schema schema) {
        String name = schema == null ? null : schema.name();
        return switch (Tag.ALL[bytes.get()]) {
            case NULL -> null;
            case BOOLEAN -> bytes.get() != 0;
            case INT8 -> bytes.get();
            case INT16 -> bytes.getShort();
            case INT32 -> Date.LOGICAL_NAME.equals(name) ? new java.util.Date(bytes.getInt() * Tag.DAY_MS)
                : Time.LOGICAL_NAME.equals(name) ? new java.util.Date(bytes.getInt()) : (Object) bytes.getInt();
            case INT64 -> Timestamp.LOGICAL_NAME.equals(name) ? new java.util.Date(bytes.getLong()) : (Object) bytes.getLong();
            case FLOAT32 -> bytes.getFloat();
            case FLOAT64 -> bytes.getDouble();
            case STRING -> text();
            case BYTES -> Decimal.LOGICAL_NAME.equals(name) ? Decimal.toLogical(schema, blob()) : blob();
            case ARRAY -> array(schema);
            case MAP -> map(schema);
            case STRUCT -> struct(schema);
            case DECIMAL -> new BigDecimal(new BigInteger(blob()), bytes.getInt());
            case DATE -> new java.util.Date(bytes.getInt() * Tag.DAY_MS);
            case TIME -> new java.util.Date(bytes.getInt());
            case TIMESTAMP -> new java.util.Date(bytes.getLong());
        };
    }

    private List<Object> array(Schema schema) {
        List<Object> items = new ArrayList<>();
        for (int left = count(); left > 0; left--) {
            items.add(value(schema == null ? null : schema.valueSchema()));
        }
        return items;
    }

    private Map<Object, Object> map(Schema schema) {
        Map<Object, Object> entries = new LinkedHashMap<>();
        for (int left = count(); left > 0; left--) {
            entries.put(value(schema == null ? null : schema.keySchema()), value(schema == null ? null : schema.valueSchema()));
        }
        return entries;
    }

    private Struct struct(Schema schema) {
        Struct struct = new Struct(schema);
        List<Field> fields = schema.fields();
        for (int at = 0, count = count(); at < count; at++) {
            Object value = value(fields.get(at).schema());
            if (value != null) {
                struct.put(fields.get(at), value);
            }
        }
        return struct;
    }
}
