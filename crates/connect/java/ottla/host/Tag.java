package ottla.host;

import org.apache.kafka.connect.data.Schema;

/** The first byte of a value in a batch is the ordinal of its tag. The layout is described in plugin/java/batch/mod.rs. */
enum Tag {
    NULL(null),
    BOOLEAN(Schema.Type.BOOLEAN),
    INT8(Schema.Type.INT8),
    INT16(Schema.Type.INT16),
    INT32(Schema.Type.INT32),
    INT64(Schema.Type.INT64),
    FLOAT32(Schema.Type.FLOAT32),
    FLOAT64(Schema.Type.FLOAT64),
    STRING(Schema.Type.STRING),
    BYTES(Schema.Type.BYTES),
    ARRAY(Schema.Type.ARRAY),
    MAP(Schema.Type.MAP),
    STRUCT(Schema.Type.STRUCT),
    DECIMAL(null),
    DATE(null),
    TIME(null),
    TIMESTAMP(null);

    static final Tag[] ALL = values();
    static final long DAY_MS = 86_400_000L;

    /** The type that the tag stands for in a schema. */
    final Schema.Type type;

    Tag(Schema.Type type) {
        this.type = type;
    }
}
