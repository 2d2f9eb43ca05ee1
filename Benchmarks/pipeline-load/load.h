// A load generator with one thread, which sends batches of calls over each connection.
// main.c measures, and calls.c draws the arguments. Both are linked with the protocol of one store:
// valkey.c or postgres.c.
#include <stdbool.h>

// INDEX adds the key and the value to the sorted set that Valkey scans.
enum workload { PUT, INDEX, GET, SCAN, CONDITIONAL_PUT, TRANSFER, CLOSURE, PAYMENT, JOB };
enum { KEY_BYTES = 16, VALUE_BYTES_MAX = 1 << 17, CALLS_MAX = 256, SCAN_LIMIT = 100 };

// The settings of the run, which never change after the start.
extern enum workload workload;
extern int value_bytes, calls_per_batch;

// The arguments of a call. Each workload uses only some of them.
struct call {
    // For closures and payments, the keys are decimal account numbers.
    char key[KEY_BYTES + 1], second_key[KEY_BYTES + 1];
    char value[VALUE_BYTES_MAX + 1];
    // The value and the version that a conditional put replaces.
    char old_value[VALUE_BYTES_MAX + 1], old_version[12];
    // The business key and the amount of a payment, whose text is the value.
    char id[2 * KEY_BYTES + 1], cents[4];
};

// Ends the program. No error of a store is tolerated.
_Noreturn void fail(const char *reason);

// calls.c

// Prepares the calls for this number of keys.
void begin_calls(long keys);
// Returns the call that stores the first value of a key. It is valid until the next call.
const struct call *filling_call(long place);
// Returns a random call on the `count` keys from `first`. It is valid until the next call.
const struct call *random_call(long first, long count);
// Prints the last values of some written keys, as a JSON object.
void print_written(void);

// The protocol

// A connection to the store.
struct link;

// Connects to the store, and sets the socket on which answers arrive.
struct link *open_link(const char *address, int *descriptor);
// Adds a call to the next batch. A batch of closures has a single call.
void add_call(struct link *link, const struct call *call);
// Sends the batch. Its writes are durable when it completes.
void send_batch(struct link *link);
// Reads once from the socket, checks the answers, and returns the number of completed batches.
//
// Closures and jobs need a second round, which this function sends. A closure reads, and then
// writes. Jobs are enqueued, and then claimed. The next batch of jobs also finishes these jobs.
int receive(struct link *link);
