// A load generator with one thread, which sends batches of calls over each connection.
// main.c measures. It is linked with the protocol of one store: valkey.c or postgres.c.
#include <stdbool.h>

enum workload { PUT, GET, TRANSFER };
enum { KEY_BYTES = 16, VALUE_BYTES_MAX = 4096, CALLS_MAX = 256 };

// The settings of the run, which never change after the start.
extern enum workload workload;
extern int value_bytes, calls_per_batch;

// The arguments of a call. Only a put has a value, and only a transfer has a second key.
struct call {
    char key[KEY_BYTES + 1], second_key[KEY_BYTES + 1], value[VALUE_BYTES_MAX + 1];
};

// Ends the program. No error of a store is tolerated.
_Noreturn void fail(const char *reason);

// A connection to the store.
struct link;

// Connects to the store, and sets the socket on which answers arrive.
struct link *open_link(const char *address, int *descriptor);
// Adds a call to the next batch.
void add_call(struct link *link, const struct call *call);
// Sends the batch. Its writes are durable when it completes.
void send_batch(struct link *link);
// Reads once from the socket, checks the answers, and returns the number of completed batches.
int receive(struct link *link);
