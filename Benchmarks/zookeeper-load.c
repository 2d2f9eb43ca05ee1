// Sets or gets nodes of a ZooKeeper ensemble with many requests in flight, as `tenon bench` does
// with Tenon. Prints the same members as `tenon bench --json`. All nodes lie under /tenon.
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

enum { connections_max = 256, value_bytes_max = 1 << 20 };

static long keys, seconds, value_size, connections;
static int is_get;
static char value[value_bytes_max];
static int64_t end;

// One request that is sent again as soon as it is answered. Each belongs to one connection, whose
// thread alone touches it.
struct client {
    zhandle_t *link;
    uint64_t random;
    int64_t begun;
    uint32_t *latencies;
    long count, room, errors;
    int is_done;
};

static int64_t micros(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000LL + time.tv_nsec / 1000;
}

static uint64_t next(uint64_t *state) {
    uint64_t mixed = (*state += 0x9E3779B97F4A7C15u);
    mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9u;
    mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EBu;
    return mixed ^ (mixed >> 31);
}

static void name(char *path, long place) { sprintf(path, "/tenon/%016lx", place * 2654435761L); }

static void send_next(struct client *client);

static void answered(struct client *client, int code) {
    int64_t now = micros();
    if (code != ZOK) {
        client->errors++;
    } else {
        if (client->count == client->room) {
            client->room = client->room ? client->room * 2 : 1 << 12;
            client->latencies = realloc(client->latencies, client->room * sizeof(uint32_t));
            if (!client->latencies) abort();
        }
        client->latencies[client->count++] = now - client->begun;
    }
    if (now < end) send_next(client);
    else __atomic_store_n(&client->is_done, 1, __ATOMIC_RELEASE);
}

static void was_set(int code, const struct Stat *stat, const void *client) {
    (void)stat;
    answered((struct client *)client, code);
}

static void was_read(int code, const char *read, int length, const struct Stat *stat,
                     const void *client) {
    (void)read, (void)length, (void)stat;
    answered((struct client *)client, code);
}

static void send_next(struct client *client) {
    char path[64];
    name(path, next(&client->random) % keys);
    client->begun = micros();
    int code = is_get ? zoo_aget(client->link, path, 0, was_read, client)
                      : zoo_aset(client->link, path, value, value_size, -1, was_set, client);
    if (code == ZOK) return;
    client->errors++;
    __atomic_store_n(&client->is_done, 1, __ATOMIC_RELEASE);
}

static long waiting;
static void was_made(int code, const char *path, const void *context) {
    (void)path, (void)context;
    if (code != ZOK && code != ZNODEEXISTS) {
        fprintf(stderr, "zookeeper-load: making a node: %s\n", zerror(code));
        exit(1);
    }
    __atomic_sub_fetch(&waiting, 1, __ATOMIC_RELEASE);
}

static void make_nodes(zhandle_t **links) {
    char path[64];
    zoo_create(links[0], "/tenon", "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0);
    for (long place = 0; place < keys; place++) {
        while (__atomic_load_n(&waiting, __ATOMIC_ACQUIRE) > 500) usleep(200);
        __atomic_add_fetch(&waiting, 1, __ATOMIC_RELEASE);
        name(path, place);
        if (zoo_acreate(links[place % connections], path, value, value_size,
                        &ZOO_OPEN_ACL_UNSAFE, 0, was_made, NULL) != ZOK) exit(1);
    }
    while (__atomic_load_n(&waiting, __ATOMIC_ACQUIRE) > 0) usleep(1000);
}

static int by_size(const void *left, const void *right) {
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

int main(int count, char **arguments) {
    if (count != 8) {
        fprintf(stderr,
                "usage: %s HOST:PORT,… fill|put|get CLIENTS VALUE-SIZE KEYS SECONDS CONNECTIONS\n",
                arguments[0]);
        return 64;
    }
    const char *workload = arguments[2];
    long clients = atol(arguments[3]);
    value_size = atol(arguments[4]), keys = atol(arguments[5]), seconds = atol(arguments[6]);
    if (clients < 1 || value_size < 1 || value_size > value_bytes_max || keys < 1) return 64;
    connections = atol(arguments[7]);
    if (connections < 1 || connections > connections_max) return 64;
    is_get = strcmp(workload, "get") == 0;
    memset(value, 'v', sizeof value);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    zhandle_t *links[connections_max];
    for (int place = 0; place < connections; place++) {
        links[place] = zookeeper_init(arguments[1], NULL, 30000, NULL, NULL, 0);
        for (int tries = 0; zoo_state(links[place]) != ZOO_CONNECTED_STATE; tries++) {
            if (tries == 3000) return fprintf(stderr, "zookeeper-load: no connection\n"), 1;
            usleep(10000);
        }
    }
    if (strcmp(workload, "fill") == 0) return make_nodes(links), 0;

    puts("connected");
    fflush(stdout);
    struct client *all = calloc(clients, sizeof *all);
    clock_t used = clock();
    int64_t begun = micros();
    end = begun + seconds * 1000000;
    for (long place = 0; place < clients; place++) {
        all[place].link = links[place % connections];
        all[place].random = place * 7919 + 1;
        send_next(&all[place]);
    }
    long total = 0, errors = 0;
    for (long place = 0; place < clients; place++) {
        while (!__atomic_load_n(&all[place].is_done, __ATOMIC_ACQUIRE)) usleep(1000);
        total += all[place].count, errors += all[place].errors;
    }
    double elapsed = (micros() - begun) / 1e6, cpu = (double)(clock() - used) / CLOCKS_PER_SEC;
    uint32_t *latencies = malloc((total + 1) * sizeof *latencies);
    long filled = 0;
    for (long place = 0; place < clients; place++) {
        memcpy(latencies + filled, all[place].latencies, all[place].count * sizeof *latencies);
        filled += all[place].count;
    }
    latencies[total] = 0;
    qsort(latencies, total, sizeof *latencies, by_size);
    long last = total ? total - 1 : 0;
    printf("{\"seconds\":%.3f,", elapsed);
    printf("\"opsPerSecond\":%.1f,\"errors\":%ld,\"clientCpuSeconds\":%.2f,\"latencyMicros\":"
           "{\"p50\":%u,\"p99\":%u,\"p999\":%u,\"max\":%u}}\n",
           total / elapsed, errors, cpu, latencies[last / 2], latencies[(long)(last * 0.99)],
           latencies[(long)(last * 0.999)], latencies[last]);
    return 0;
}
