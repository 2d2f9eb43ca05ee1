// The loads of `Benchmarks/storage` on RocksDB, or with -DLEVELDB on LevelDB:
// storage-load FOLDER RECORDS VALUE-BYTES CACHE-BYTES
// prints a line for each load: its name, operations, seconds, seconds of processor time.
// `Sources/storage-load` does the same with TenonStore.
#define _GNU_SOURCE
#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#ifdef LEVELDB
#include <leveldb/c.h>
#define DB(name) leveldb_##name
#else
#include <rocksdb/c.h>
#define DB(name) rocksdb_##name
#endif

static DB(t) * db;
static DB(writeoptions_t) * write_options;
static DB(readoptions_t) * read_options;
static uint64_t records, hot;
static size_t value_bytes;

static void check(char *error) {
    if (!error) return;
    fprintf(stderr, "%s\n", error);
    exit(1);
}

static void open_db(const char *folder, size_t cache_bytes) {
    char *error = NULL;
    DB(options_t) *options = DB(options_create)();
    DB(options_set_create_if_missing)(options, 1);
    DB(options_set_write_buffer_size)(options, 32 << 20);
    write_options = DB(writeoptions_create)();
    read_options = DB(readoptions_create)();
#ifdef LEVELDB
    leveldb_options_set_cache(options, leveldb_cache_create_lru(cache_bytes));
    leveldb_options_set_block_size(options, 4 << 10);
    leveldb_options_set_filter_policy(options, leveldb_filterpolicy_create_bloom(10));
    leveldb_options_set_compression(options, leveldb_snappy_compression);
#else
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, rocksdb_cache_create_lru(cache_bytes));
    rocksdb_block_based_options_set_block_size(table, 4 << 10);
    rocksdb_block_based_options_set_filter_policy(
        table, rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_max_background_jobs(options, 2);
    rocksdb_writeoptions_disable_WAL(write_options, 1);
#endif
    db = DB(open)(options, folder, &error);
    check(error);
}

// The first number that `SeededGenerator` of TenonCore gives for a seed.
static uint64_t mix(uint64_t word) {
    word += 0x9E3779B97F4A7C15u;
    word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9u;
    word = (word ^ word >> 27) * 0x94D049BB133111EBu;
    return word ^ word >> 31;
}

static void make_key(char *key, uint64_t number) { sprintf(key, "%016" PRIu64, number); }

// A value whose first half is random and whose rest is zeros.
static void put(uint64_t number) {
    static char value[1 << 20];
    char key[17], *error = NULL;
    make_key(key, number);
    for (size_t place = 0; place + 8 <= value_bytes / 2; place += 8) {
        uint64_t word = mix(number * 1000003 + place);
        memcpy(value + place, &word, 8);
    }
    DB(put)(db, write_options, key, 16, value, value_bytes, &error);
    check(error);
}

static void get(uint64_t number) {
    char key[17], *error = NULL;
    size_t length = 0;
    make_key(key, number);
    char *value = DB(get)(db, read_options, key, 16, &length, &error);
    check(error);
    if (!value || length != value_bytes) check("a record is lost");
    DB(free)(value);
}

static void fill_one(uint64_t step) { put(step * 4294967291u % records); }
static void overwrite_one(uint64_t step) { put(mix(step) % records); }
static void get_hot(uint64_t step) { get(mix(step) % hot); }
static void get_any(uint64_t step) { get(mix(step) % records); }

// Keys and values are copied, as a caller that keeps them has to.
static void scan_one(uint64_t step) {
    static char copy[1 << 20];
    char key[17];
    uint64_t start = mix(step) % records, found = 0;
    make_key(key, start);
    DB(iterator_t) *iterator = DB(create_iterator)(db, read_options);
    for (DB(iter_seek)(iterator, key, 16); found < 100 && DB(iter_valid)(iterator);
         DB(iter_next)(iterator)) {
        size_t length;
        const char *bytes = DB(iter_key)(iterator, &length);
        memcpy(copy, bytes, length);
        bytes = DB(iter_value)(iterator, &length);
        memcpy(copy, bytes, length);
        found++;
    }
    DB(iter_destroy)(iterator);
    if (found != 100 && found != records - start) check("a page is too short");
}

static double seconds_now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static double processor_seconds(void) {
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
        + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

// Both databases compact on threads of their own: waits until these rest.
static void finish_jobs(void) {
    double before = -1;
    while (processor_seconds() - before > 0.01) {
        before = processor_seconds();
        usleep(500000);
    }
}

// The processor time of the jobs that are left counts as well.
static void measure(const char *name, uint64_t count, void (*body)(uint64_t)) {
    double start = seconds_now(), cpu = processor_seconds();
    for (uint64_t step = 0; step < count; step++) body(step);
    double seconds = seconds_now() - start;
    if (body == fill_one || body == overwrite_one) finish_jobs();
    printf("%s %" PRIu64 " %f %f\n", name, count, seconds, processor_seconds() - cpu);
    fflush(stdout);
}

int main(int count, char **arguments) {
    if (count != 5) check("usage: storage-load FOLDER RECORDS VALUE-BYTES CACHE-BYTES");
    records = strtoull(arguments[2], NULL, 10);
    value_bytes = strtoull(arguments[3], NULL, 10);
    if (records == 0 || value_bytes > 1 << 20) check("no records, or values above 1 MiB");
    hot = records / 32 > 0 ? records / 32 : 1;
    open_db(arguments[1], strtoull(arguments[4], NULL, 10));
    measure("fill", records, fill_one);
    measure("overwrite", records, overwrite_one);
    for (uint64_t step = 0; step < hot; step++) get(step);
    measure("get-cached", records / 8, get_hot);
    measure("get", records / 8, get_any);
    measure("scan-100", records / 100, scan_one);
    DB(close)(db);
}
