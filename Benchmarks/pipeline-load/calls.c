// Draws the arguments of calls, with the keys and value sizes of `tenon bench`.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "load.h"

enum { WRITTEN_KEYS_PRINTED = 100, CENTS_MAX = 100 };
static const uint64_t golden_step = 0x9E3779B97F4A7C15u;

static struct call call;
static uint64_t random_state;
// The number of puts to each key. A value follows from its key and this version.
static uint32_t *versions;
static long key_count;

// The finaliser of SplitMix64.
static uint64_t permuted(uint64_t word) {
    word = (word ^ (word >> 30)) * 0xBF58476D1CE4E5B9u;
    word = (word ^ (word >> 27)) * 0x94D049BB133111EBu;
    return word ^ (word >> 31);
}

static uint64_t draw(void) { return permuted(random_state += golden_step); }

static void write_hexadecimal(char *text, uint64_t word) {
    for (int i = KEY_BYTES - 1; i >= 0; i--, word >>= 4) text[i] = "0123456789abcdef"[word & 15];
}

static void write_key(char *key, long place) {
    if (workload != CLOSURE && workload != PAYMENT) {
        write_hexadecimal(key, permuted(place));
        return;
    }
    for (int i = KEY_BYTES - 1; i >= 0; i--, place /= 10) key[i] = '0' + place % 10;
}

static void write_value(char *value, long place, uint64_t version) {
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint64_t state = permuted(permuted(place) + version), word = 0;
    for (int i = 0; i < value_bytes; i++, word >>= 8) {
        if (i % 8 == 0) word = permuted(state += golden_step);
        value[i] = letters[word & 63];
    }
}

void begin_calls(long keys) {
    key_count = keys;
    versions = calloc(keys, sizeof *versions);
    if (!versions) fail("out of memory");
    // The payments of a later run need other IDs.
    if (getrandom(&random_state, sizeof random_state, 0) < 0) fail("no random numbers");
}

const struct call *filling_call(long place) {
    write_key(call.key, place);
    write_value(call.value, place, 0);
    return &call;
}

const struct call *random_call(long first, long count) {
    long offset = draw() % count, place = first + offset;
    write_key(call.key, place);
    if (workload == CONDITIONAL_PUT) {
        write_value(call.old_value, place, versions[place]);
        sprintf(call.old_version, "%u", versions[place]);
    }
    if (workload == PUT || workload == CONDITIONAL_PUT)
        write_value(call.value, place, ++versions[place]);
    if (workload == TRANSFER || workload == CLOSURE || workload == PAYMENT)
        write_key(call.second_key, first + (offset + 1 + draw() % (count - 1)) % count);
    if (workload == PAYMENT || workload == JOB) write_value(call.value, place, draw());
    if (workload == PAYMENT) {
        write_hexadecimal(call.id, draw());
        write_hexadecimal(call.id + KEY_BYTES, draw());
        sprintf(call.cents, "%d", (int)(1 + draw() % CENTS_MAX));
    }
    return &call;
}

void print_written(void) {
    printf("{");
    int printed = 0;
    for (long place = 0; place < key_count && printed < WRITTEN_KEYS_PRINTED; place++) {
        if (!versions[place]) continue;
        write_key(call.key, place);
        write_value(call.value, place, versions[place]);
        printf("%s\"%s\":\"%s\"", printed++ ? "," : "", call.key, call.value);
    }
    printf("}");
}
