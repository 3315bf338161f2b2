"""Compares the logs of nodes that have ended: what is committed has to be the same on each replica, byte for byte."""
import itertools
import struct

METADATA = "__cluster_metadata-0"
WATERMARKS = "replication-offset-checkpoint"
EPOCHS = "leader-epoch-checkpoint"
# Base offset and length, which the length does not count.
PREFIX_BYTES = 12
LAST_DELTA_AT = 23


def compare(directories, metadata_watermark):
    """Fails at the first batch that differs between two data directories below both high watermarks; counts batches."""
    watermarks = [_watermarks(each) | {METADATA: metadata_watermark} for each in directories]
    compared = 0
    for name in sorted(set().union(*watermarks)):
        holders = [(directory, marks[name]) for directory, marks in zip(directories, watermarks) if name in marks]
        if len(holders) < 2:
            continue
        logs = [directory / name for directory, _ in holders]
        end = min(watermark for _, watermark in holders)
        start = max(_start(log) for log in logs)
        compared += _same_batches(name, logs, start, end)
    return compared


def _same_batches(name, logs, start, end):
    """Counts the batches; the epochs in them say what the files of leader epochs may have."""
    compared, epochs = 0, set()
    for same in itertools.zip_longest(*(batches(log, start, end) for log in logs)):
        if any(batch != same[0] for batch in same):
            raise AssertionError(f"{name} differs: {'; '.join(_shown(log, batch) for log, batch in zip(logs, same))}")
        base, _, epoch = struct.unpack_from(">qii", same[0])
        if epoch not in {known for known, _ in epochs}:
            epochs.add((epoch, base))
        compared += 1
    for log in logs:
        # The metadata log has no such file. Elsewhere its last epochs may be missing until the log is flushed.
        wrong = {pair for pair in _pairs(log / EPOCHS) if start <= pair[1] < end} - epochs
        if wrong:
            raise AssertionError(f"{log / EPOCHS} has {wrong}, the log {epochs}")
    return compared


def batches(log, start, end):
    """The batches from `start` on that end before `end`."""
    for segment in sorted(log.glob("*.log")):
        content = segment.read_bytes()
        at = 0
        while at + PREFIX_BYTES < len(content):
            base, length = struct.unpack_from(">qi", content, at)
            if length <= 0 or at + PREFIX_BYTES + length > len(content):
                break  # Room that Kafka has allocated in advance, or a batch that a crash has torn.
            last = base + struct.unpack_from(">i", content, at + LAST_DELTA_AT)[0]
            if last >= end:
                return
            if base >= start:
                yield content[at:at + PREFIX_BYTES + length]
            at += PREFIX_BYTES + length


def _start(log):
    return min((int(segment.stem) for segment in log.glob("*.log")), default=0)


def _watermarks(directory):
    """The high watermark of each partition, as it was at the last checkpoint."""
    file = directory / WATERMARKS
    if not file.exists():
        return {}  # A controller has the metadata log alone.
    lines = file.read_text().splitlines()[2:]
    words = [line.rsplit(" ", 2) for line in lines]
    return {f"{topic}-{partition}": int(offset) for topic, partition, offset in words}


def _pairs(file):
    return [tuple(map(int, line.split())) for line in file.read_text().splitlines()[2:]] if file.exists() else []


def _shown(log, batch):
    if batch is None:
        return f"{log} has nothing more"
    base, length, epoch = struct.unpack_from(">qii", batch)
    return f"{log} has offset {base}, epoch {epoch}, {length} bytes"
