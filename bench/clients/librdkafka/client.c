/* The load of `ottla-bench clients` by librdkafka: client produce|consume ADDRESS TOPIC PARTITIONS COUNT SIZE CODEC */
#include <librdkafka/rdkafka.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

constexpr int POOL = 1024;
constexpr int BATCH = 1000;

static double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec + now.tv_nsec / 1e9;
}

static double cpu(void) {
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    return used.ru_utime.tv_sec + used.ru_stime.tv_sec + (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

static void fail(const char *what, const char *why) {
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char error[512];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error) != RD_KAFKA_CONF_OK) fail(name, error);
}

static long failures = 0;

static void delivered(rd_kafka_t *, const rd_kafka_message_t *message, void *) {
    if (message->err) failures++;
}

static void send_records(rd_kafka_t *client, rd_kafka_topic_t *topic, const char *pool, long size, long count) {
    for (long number = 0; number < count; number++) {
        void *value = (void *)(pool + (number % POOL) * size);
        int flags = RD_KAFKA_MSG_F_COPY | RD_KAFKA_MSG_F_BLOCK;
        if (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, flags, value, size, nullptr, 0, nullptr) == -1)
            fail("produce", rd_kafka_err2str(rd_kafka_last_error()));
        if (number % BATCH == 0) rd_kafka_poll(client, 0);
    }
    if (rd_kafka_flush(client, 600000) || failures) fail("produce", "records were not written");
}

int main(int argc, char **argv) {
    if (argc != 8) fail("arguments", "produce|consume ADDRESS TOPIC PARTITIONS COUNT SIZE CODEC");
    bool produces = !strcmp(argv[1], "produce");
    int partitions = atoi(argv[4]);
    long count = atol(argv[5]), size = atol(argv[6]), warm = count / 10;
    char error[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", argv[2]);
    if (produces) {
        set(conf, "compression.codec", argv[7]);
        set(conf, "enable.idempotence", "true");
        rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    } else {
        set(conf, "group.id", "bench");
        set(conf, "enable.auto.commit", "false");
    }
    rd_kafka_t *client = rd_kafka_new(produces ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER, conf, error, sizeof error);
    if (!client) fail("client", error);
    double begun, used;
    if (produces) {
        char *pool = malloc(POOL * size);
        uint64_t state = 1;
        for (long at = 0; at < POOL * size; at++) {
            state = state * 6364136223846793005ULL + 1442695040888963407ULL;
            pool[at] = 'a' + (state >> 33) % 16;
        }
        rd_kafka_topic_t *topic = rd_kafka_topic_new(client, argv[3], nullptr);
        send_records(client, topic, pool, size, warm);
        begun = seconds(), used = cpu();
        send_records(client, topic, pool, size, count);
    } else {
        rd_kafka_topic_partition_list_t *places = rd_kafka_topic_partition_list_new(partitions);
        for (int partition = 0; partition < partitions; partition++)
            rd_kafka_topic_partition_list_add(places, argv[3], partition)->offset = RD_KAFKA_OFFSET_BEGINNING;
        rd_kafka_assign(client, places);
        rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(client);
        rd_kafka_message_t *messages[BATCH];
        long read = 0, bytes = 0;
        begun = seconds(), used = cpu();
        while (read < warm + count) {
            ssize_t got = rd_kafka_consume_batch_queue(queue, 1000, messages, BATCH);
            for (ssize_t at = 0; at < got; at++) {
                if (!messages[at]->err) read++, bytes += messages[at]->len;
                rd_kafka_message_destroy(messages[at]);
                if (read == warm) begun = seconds(), used = cpu();
            }
        }
        if (bytes != read * size) fail("consume", "records have another size");
    }
    printf("%f %f\n", seconds() - begun, cpu() - used);
    fflush(stdout);
    _Exit(0);
}
