/* The load of `ottla-bench defaults` by librdkafka with its default settings. Its input and output are those of Steady.java,
 * with one group. */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* The times at which the records of a run were acknowledged and received, by their numbers. */
static double *acknowledged, *received;
static long count;

static double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec + now.tv_nsec / 1e9;
}

static void fail(const char *what, const char *why) {
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

static void note(double *times, const rd_kafka_message_t *message) {
    int32_t number;
    if (message->err) fail("a record", rd_kafka_message_errstr(message));
    memcpy(&number, message->payload, sizeof number);
    times[number] = seconds();
}

static void delivered(rd_kafka_t *, const rd_kafka_message_t *message, void *) {
    note(acknowledged, message);
}

/* Returns a consumer if there is a group, and otherwise a producer. */
static rd_kafka_t *connect_to(const char *address, const char *group) {
    char error[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    if (rd_kafka_conf_set(conf, "bootstrap.servers", address, error, sizeof error)) fail("address", error);
    if (group && rd_kafka_conf_set(conf, "group.id", group, error, sizeof error)) fail("group", error);
    if (group && rd_kafka_conf_set(conf, "auto.offset.reset", "earliest", error, sizeof error)) fail("reset", error);
    if (!group) rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    rd_kafka_t *client = rd_kafka_new(group ? RD_KAFKA_CONSUMER : RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (!client) fail("client", error);
    return client;
}

/* Returns when the consumer has read the one record with which the benchmark has tried each partition. */
static void join(rd_kafka_t *consumer, const char *topic, int partitions) {
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
    rd_kafka_poll_set_consumer(consumer);
    if (rd_kafka_subscribe(consumer, topics)) fail("subscribe", topic);
    rd_kafka_topic_partition_list_destroy(topics);
    for (int read = 0; read < partitions;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 1000);
        if (!message) continue;
        read += !message->err;
        rd_kafka_message_destroy(message);
    }
}

static void *read_all(void *consumer) {
    for (long read = 0; read < count;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 1000);
        if (!message) continue;
        note(received, message);
        rd_kafka_message_destroy(message);
        read++;
    }
    return nullptr;
}

static int ascending(const void *one, const void *other) {
    return (*(const double *)one > *(const double *)other) - (*(const double *)one < *(const double *)other);
}

/* Prints the p50 and the p99 in milliseconds, without the first tenth of the records, and frees the times. */
static void print_quantiles(double *times, double begun, double rate) {
    long first = count / 10, rest = count - first;
    for (long number = first; number < count; number++) times[number] = (times[number] - begun - number / rate) * 1e3;
    qsort(times + first, rest, sizeof *times, ascending);
    printf(" %f %f", times[first + rest / 2], times[first + (long)(rest * 0.99)]);
    free(times);
}

static void run(rd_kafka_t *producer, rd_kafka_t *consumer, const char *topic, double rate, long size) {
    char *value = malloc(size), key[16];
    for (long at = 0; at < size; at++) value[at] = (char)rand();
    acknowledged = calloc(count, sizeof *acknowledged), received = calloc(count, sizeof *received);
    pthread_t reader;
    pthread_create(&reader, nullptr, read_all, consumer);
    double begun = seconds();
    for (int32_t number = 0; number < count; number++) {
        while (seconds() - begun < number / rate) usleep(500), rd_kafka_poll(producer, 0);
        memcpy(value, &number, sizeof number);
        size_t key_size = snprintf(key, sizeof key, "%d", number);
        rd_kafka_resp_err_t error;
        while ((error = rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                          RD_KAFKA_V_KEY(key, key_size), RD_KAFKA_V_VALUE(value, (size_t)size), RD_KAFKA_V_END))) {
            if (error != RD_KAFKA_RESP_ERR__QUEUE_FULL) fail("produce", rd_kafka_err2str(error));
            rd_kafka_poll(producer, 10);
        }
    }
    if (rd_kafka_flush(producer, 600000)) fail("produce", "records were not written");
    pthread_join(reader, nullptr);
    printf("figures %f", seconds() - begun);
    print_quantiles(acknowledged, begun, rate);
    print_quantiles(received, begun, rate);
    puts("");
    free(value);
}

int main(void) {
    char address[256], topic[256], leave[8];
    int partitions;
    double rate;
    long size;
    setvbuf(stdout, nullptr, _IOLBF, 0);
    while (scanf(" join %255s %255s %d %*d", address, topic, &partitions) == 3) {
        rd_kafka_t *producer = connect_to(address, nullptr), *consumer = connect_to(address, topic);
        join(consumer, topic, partitions);
        puts("figures joined");
        if (scanf(" run %lf %ld %ld", &rate, &count, &size) != 3) fail("input", "run RECORDS_A_SECOND COUNT SIZE");
        run(producer, consumer, topic, rate, size);
        if (scanf("%7s", leave) != 1) fail("input", "leave");
        rd_kafka_consumer_close(consumer);
        rd_kafka_destroy(consumer);
        rd_kafka_destroy(producer);
        puts("figures left");
    }
}
