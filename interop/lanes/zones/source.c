/* Preloaded into a client, this makes its IPv4 connections come from the loopback address in SOURCE_ADDRESS. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int connect(int socket, const struct sockaddr *target, socklen_t length) {
    struct sockaddr_in source = {.sin_family = AF_INET};
    const char *address = getenv("SOURCE_ADDRESS");
    if (target->sa_family == AF_INET && address && inet_pton(AF_INET, address, &source.sin_addr) == 1) {
        /* This fails only for a socket that is bound already. */
        (void)bind(socket, (const struct sockaddr *)&source, sizeof source);
    }
    return (int)syscall(SYS_connect, socket, target, length);
}
