// Writes a segment in message formats 0 and 1 with Apache Kafka's classes, and prints it with kafka-dump-log:
//   java -cp 'KAFKA/libs/*' Segment.java > dump-4.3.txt
//
// Record n has the key "k" + n % 5, the value "v" + n and, in format 1, the timestamp TIME + n. The exceptions:
//    0-11  format 0: three records each without compression, with gzip, snappy and lz4
//   12-23  format 1: the same
//   24-26  format 1, gzip, LogAppendTime TIME + 26
//   27, 30 format 1, snappy, with a gap as compaction leaves it
//   31     format 1, a tombstone

import java.io.FileOutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.tools.DumpLogSegments;

public class Segment {
    static final long TIME = 1_500_000_000_000L;
    static final String FILE = "00000000000000000000.log";

    static ByteBuffer messages(int magic, String codec, TimestampType type, long... offsets) {
        MemoryRecordsBuilder builder = MemoryRecords.builder(
            ByteBuffer.allocate(4096), (byte) magic, Compression.of(codec).build(), type, offsets[0], TIME + 26);
        for (long n : offsets)
            builder.appendWithOffset(n, TIME + n, ("k" + n % 5).getBytes(), n == 31 ? null : ("v" + n).getBytes());
        return builder.build().buffer();
    }

    public static void main(String[] args) throws Exception {
        try (FileChannel out = new FileOutputStream(FILE).getChannel()) {
            long n = 0;
            for (int magic = 0; magic < 2; magic++)
                for (String codec : new String[] {"none", "gzip", "snappy", "lz4"})
                    out.write(messages(magic, codec, TimestampType.CREATE_TIME, n++, n++, n++));
            out.write(messages(1, "gzip", TimestampType.LOG_APPEND_TIME, 24, 25, 26));
            out.write(messages(1, "snappy", TimestampType.CREATE_TIME, 27, 30));
            out.write(messages(1, "none", TimestampType.CREATE_TIME, 31));
        }
        DumpLogSegments.main(new String[] {"--files", FILE, "--print-data-log"});
    }
}
