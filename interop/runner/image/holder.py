"""Runs in a new network namespace: brings loopback up, and hands out sockets of the namespace until its parent ends."""
import fcntl
import socket
import struct
import sys

SIOCSIFFLAGS = 0x8914
IFF_UP = 1

if __name__ == "__main__":
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    parent = socket.socket(fileno=int(sys.argv[1]))
    while parent.recv(1):
        with socket.socket() as fresh:
            socket.send_fds(parent, [b"s"], [fresh.fileno()])
