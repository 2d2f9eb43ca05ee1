// Keeps calls in flight, and measures them.
// Benchmarks/comparison/store.py describes the arguments and the output.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "load.h"

enum { BATCHES_IN_FLIGHT_MAX = 2, PATIENCE_MILLIS = 60000 };

struct connection {
    struct link *link;
    long sent, completed;
    double sent_at[BATCHES_IN_FLIGHT_MAX];
};

enum workload workload;
int value_bytes, calls_per_batch;

static struct connection connections[CALLS_MAX];
static struct pollfd sockets[CALLS_MAX];
static int connection_count;
static long keys, calls_sent;
static bool is_filling;
// The seconds of each batch. All batches have the same size, so calls have the same percentiles.
static double *latencies;
static long batches_sent, batches_completed;

void fail(const char *reason) {
    fprintf(stderr, "the load failed: %s\n", reason);
    exit(1);
}

static double seconds_of(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

// Each connection has its own share of the keys, or PostgreSQL's batches could deadlock.
static void start_batch(int number) {
    struct connection *connection = &connections[number];
    long share = keys / connection_count, first = number * share;
    connection->sent_at[connection->sent++ % BATCHES_IN_FLIGHT_MAX] = seconds_of(CLOCK_MONOTONIC);
    for (int i = 0; i < calls_per_batch; i++, calls_sent++)
        add_call(connection->link,
                 is_filling ? filling_call(calls_sent % keys) : random_call(first, share));
    send_batch(connection->link);
    batches_sent++;
}

static void complete_batch(struct connection *connection, double now) {
    static long capacity;
    if (batches_completed == capacity) {
        capacity = 2 * capacity + 4096;
        latencies = realloc(latencies, capacity * sizeof *latencies);
        if (!latencies) fail("out of memory");
    }
    double sent_at = connection->sent_at[connection->completed++ % BATCHES_IN_FLIGHT_MAX];
    latencies[batches_completed++] = now - sent_at;
}

static void run(int batches_in_flight, double end) {
    for (int i = 0; i < connection_count * batches_in_flight; i++)
        start_batch(i % connection_count);
    while (batches_completed < batches_sent) {
        if (poll(sockets, connection_count, PATIENCE_MILLIS) <= 0) fail("no answer");
        for (int number = 0; number < connection_count; number++) {
            if (!sockets[number].revents) continue;
            for (int count = receive(connections[number].link); count > 0; count--) {
                double now = seconds_of(CLOCK_MONOTONIC);
                complete_batch(&connections[number], now);
                if (is_filling ? calls_sent < keys : now < end) start_batch(number);
            }
        }
    }
}

static int ascending(const void *left, const void *right) {
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

static double micros(double rank) { return 1e6 * latencies[(long)(rank * (batches_sent - 1))]; }

static void report(double seconds, double processor_seconds) {
    qsort(latencies, batches_sent, sizeof *latencies, ascending);
    printf("{\"opsPerSecond\":%.1f,\"seconds\":%f,\"errors\":0,\"clientCpuSeconds\":%f,"
           "\"latencyMicros\":{\"p50\":%.0f,\"p99\":%.0f,\"p999\":%.0f,\"max\":%.0f},"
           "\"operations\":%ld,\"written\":",
           calls_sent / seconds, seconds, processor_seconds, micros(0.5), micros(0.99),
           micros(0.999), micros(1), calls_sent);
    print_written();
    puts("}");
}

static enum workload workload_named(const char *name) {
    static const char *const names[] = {
        [PUT] = "put", [INDEX] = "fill-index", [GET] = "get", [SCAN] = "scan",
        [CONDITIONAL_PUT] = "conditional-put", [TRANSFER] = "transfer", [CLOSURE] = "closure",
        [PAYMENT] = "payment", [JOB] = "job",
    };
    if (strcmp(name, "fill") == 0) return PUT;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) return i;
    fail("the workload is unknown");
}

int main(int count, char **arguments) {
    if (count != 8) fail("expected ADDRESS WORKLOAD CALLS VALUE-SIZE KEYS SECONDS CONNECTIONS");
    workload = workload_named(arguments[2]);
    is_filling = strncmp(arguments[2], "fill", 4) == 0;
    int calls = atoi(arguments[3]);
    value_bytes = atoi(arguments[4]);
    keys = atol(arguments[5]);
    connection_count = atoi(arguments[7]);
    if (connection_count < 1 || calls < connection_count || calls > CALLS_MAX || value_bytes < 1
        || value_bytes > VALUE_BYTES_MAX || keys < 2 * connection_count)
        fail("an argument is out of range");
    if ((workload == CLOSURE && calls != connection_count)
        || (workload == JOB && connection_count != 1))
        fail("the workload needs another number of connections");
    begin_calls(keys);

    // With two batches of reads, the store answers one while this program prepares the other.
    // A commit blocks its connection, so a second batch of writes would only double the syncs.
    bool is_reading = workload == GET || workload == SCAN;
    int batches_in_flight = is_reading && calls >= 2 * connection_count ? 2 : 1;
    calls_per_batch = calls / connection_count / batches_in_flight;
    for (int number = 0; number < connection_count; number++) {
        connections[number].link = open_link(arguments[1], &sockets[number].fd);
        sockets[number].events = POLLIN;
    }
    setlinebuf(stdout);
    puts("connected");
    double begin = seconds_of(CLOCK_MONOTONIC), used = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    run(batches_in_flight, begin + atof(arguments[6]));
    report(seconds_of(CLOCK_MONOTONIC) - begin, seconds_of(CLOCK_PROCESS_CPUTIME_ID) - used);
    // The connections stay open until the caller has measured the processes that serve them.
    getchar();
    return 0;
}
