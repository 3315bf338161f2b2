"""`device.py STORE MOUNT BYTES_PER_S LATENCY_S` serves one file by FUSE. Reads share a bandwidth and have a latency. Writes never wait."""
import ctypes
import errno
import os
import queue
import struct
import sys
import threading
import time

# The operations, flags and layouts are those of linux/fuse.h, version 7.31.
GETATTR, SETATTR, OPEN, READ, WRITE, INIT = 3, 4, 14, 15, 16, 26
RELEASE, FSYNC, FLUSH = 18, 20, 25
FORGET, INTERRUPT, BATCH_FORGET = 2, 36, 42
ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES = 1, 1 << 5, 1 << 15, 1 << 22
DIRECT_IO = 1
RANGE_AT = 48
DATA_AT = 80


class SlowFile:
    def __init__(self, store: str, mount: str, bytes_per_s: float, latency_s: float) -> None:
        self.bytes_per_s = bytes_per_s
        self.latency_s = latency_s
        self.busy_until = 0.0
        self.reads: queue.SimpleQueue[tuple[float, int, int, int]] = queue.SimpleQueue()
        self.store = os.open(store, os.O_RDWR)
        self.fuse = os.open("/dev/fuse", os.O_RDWR)
        options = f"fd={self.fuse},rootmode=100000,user_id=0,group_id=0,allow_other"
        if ctypes.CDLL(None, use_errno=True).mount(b"ottla-interop", mount.encode(), b"fuse", 0, options.encode()):
            raise SystemExit(f"mount {mount}: {os.strerror(ctypes.get_errno())}")

    def serve(self) -> None:
        threading.Thread(target=self._finish_reads, daemon=True).start()
        message = memoryview(bytearray(2 << 20))
        while os.readv(self.fuse, [message]):
            self._handle(message)

    def _handle(self, message: memoryview) -> None:
        operation, request = struct.unpack_from("=4xIQ", message)
        position, size = struct.unpack_from("QI", message, RANGE_AT)
        if operation == READ:
            self.busy_until = max(self.busy_until, time.monotonic()) + size / self.bytes_per_s
            self.reads.put((self.busy_until + self.latency_s, request, position, size))
        elif operation == WRITE:
            self._reply(request, struct.pack("II", os.pwrite(self.store, message[DATA_AT:DATA_AT + size], position), 0))
        elif operation == INIT:
            self._reply(request, struct.pack("4I2H2IH34x", 7, 31, 0, ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES, 256, 256, 1 << 20, 1, 256))
        elif operation in (GETATTR, SETATTR):
            self._reply(request, struct.pack("=Q8xQQ44xII12xI4x", 9999, 1, os.fstat(self.store).st_size, 0o100600, 1, 4096))
        elif operation == OPEN:
            self._reply(request, struct.pack("QII", 0, DIRECT_IO, 0))
        elif operation not in (FORGET, INTERRUPT, BATCH_FORGET):
            self._reply(request, error=0 if operation in (RELEASE, FSYNC, FLUSH) else errno.ENOSYS)

    def _finish_reads(self) -> None:
        while True:
            due, request, position, size = self.reads.get()
            time.sleep(max(0, due - time.monotonic()))
            self._reply(request, os.pread(self.store, size, position))

    def _reply(self, request: int, body: bytes = b"", error: int = 0) -> None:
        os.writev(self.fuse, [struct.pack("IiQ", 16 + len(body), -error, request), body])


SlowFile(sys.argv[1], sys.argv[2], float(sys.argv[3]), float(sys.argv[4])).serve()
