// The protocol of Valkey and Redis. An address is PORT or PORT/replicated, on this machine.
// Benchmarks/comparison/valkey.lua has the function of a payment.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "load.h"

enum { JOB_ID_BYTES_MAX = 48, SYNC_REPLIES = 2 };

struct link {
    int socket;
    bool is_replicated;
    // The number of commands in each round that is under way, and whether they end with syncs.
    int commands;
    bool awaits_syncs, is_second_round;
    // The values that the current round still lacks, and the texts that it has brought.
    int values_left, texts;
    // The size of the text that follows, or -1 if a line follows.
    long text_bytes;
    char accounts[2][KEY_BYTES + 1];
    long balances[2];
    // The jobs that this connection has claimed, and not yet finished.
    char jobs[CALLS_MAX][JOB_ID_BYTES_MAX];
    int job_count;
    char input[4 * VALUE_BYTES_MAX];
    size_t input_bytes;
};

static char output[CALLS_MAX * (2 * VALUE_BYTES_MAX + 1024)], *output_end = output;
static int output_commands;

static void append(const char *text) { output_end = stpcpy(output_end, text); }

static void append_count(char kind, size_t count) {
    char digits[24], *first = digits + sizeof digits;
    *--first = 0;
    do *--first = '0' + count % 10;
    while (count /= 10);
    *output_end++ = kind;
    append(first);
    append("\r\n");
}

static void begin_command(int words) {
    append_count('*', words);
    output_commands++;
}

// Appends a word of two parts.
static void append_word(const char *head, const char *tail) {
    append_count('$', strlen(head) + strlen(tail));
    append(head);
    append(tail);
    append("\r\n");
}

static void append_words(const char *const *words, int count) {
    for (int i = 0; i < count; i++) append_word("", words[i]);
}

#define LIST(...) (const char *const[]){__VA_ARGS__}
#define COUNT(...) (int)(sizeof LIST(__VA_ARGS__) / sizeof(char *))
#define WORDS(...) append_words(LIST(__VA_ARGS__), COUNT(__VA_ARGS__))
#define COMMAND(...) (begin_command(COUNT(__VA_ARGS__)), WORDS(__VA_ARGS__))

struct link *open_link(const char *address, int *descriptor) {
    struct link *link = calloc(1, sizeof *link);
    if (!link) fail("out of memory");
    struct sockaddr_in server = {AF_INET, htons(atoi(address)), {htonl(INADDR_LOOPBACK)}};
    *descriptor = link->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(link->socket, (struct sockaddr *)&server, sizeof server)) fail("no connection");
    setsockopt(link->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    link->is_replicated = strstr(address, "/replicated");
    link->text_bytes = -1;
    return link;
}

static void add_payment(const struct call *call) {
    static char entry[VALUE_BYTES_MAX + 256];
    sprintf(entry, "{\"cents\":%s,\"id\":\"%s\",\"payee\":\"%s\",\"payer\":\"%s\",\"text\":\"%s\"}",
            call->cents, call->id, call->second_key, call->key, call->value);
    begin_command(10);
    WORDS("FCALL", "pay", "5");
    append_word("transfer:", call->id);
    append_word("balance:", call->key);
    append_word("balance:", call->second_key);
    append_word("entry:", call->key);
    append_word("entry:", call->second_key);
    WORDS(call->cents, entry);
}

static void add_command_on_balances(const struct link *link, const char *name) {
    begin_command(3);
    WORDS(name);
    for (int i = 0; i < 2; i++) append_word("balance:", link->accounts[i]);
}

void add_call(struct link *link, const struct call *call) {
    switch (workload) {
    case PUT: COMMAND("SET", call->key, call->value); break;
    case GET: COMMAND("GET", call->key); break;
    case CONDITIONAL_PUT: COMMAND("SET", call->key, call->value, "IFEQ", call->old_value); break;
    case PAYMENT: add_payment(call); break;
    case JOB: COMMAND("XADD", "jobs", "*", "message", call->value); break;
    // A member is a key with its value, so a scan needs no second round.
    case INDEX:
        begin_command(4);
        WORDS("ZADD", "items", "0");
        append_word(call->key, call->value);
        break;
    case SCAN:
        _Static_assert(SCAN_LIMIT == 100, "the command repeats the limit");
        begin_command(8);
        WORDS("ZRANGE", "items");
        append_word("[", call->key);
        WORDS("+", "BYLEX", "LIMIT", "0", "100");
        break;
    case TRANSFER:
        COMMAND("MULTI");
        COMMAND("DECR", call->key);
        COMMAND("INCR", call->second_key);
        COMMAND("EXEC");
        break;
    case CLOSURE:
        strcpy(link->accounts[0], call->key);
        strcpy(link->accounts[1], call->second_key);
        add_command_on_balances(link, "WATCH");
        add_command_on_balances(link, "MGET");
        break;
    }
}

// WAITAOF returns when the primary and one replica have synced the connection's writes.
// It asks the replicas once. If the question arrives with the writes, they answer "not yet", and
// report again only after up to a second. WAIT delays the question until a replica has the writes.
static void send_round(struct link *link, bool writes) {
    link->awaits_syncs = writes && link->is_replicated;
    if (link->awaits_syncs) {
        COMMAND("WAIT", "1", "0");
        COMMAND("WAITAOF", "1", "1", "0");
    }
    ssize_t size = output_end - output;
    if (write(link->socket, output, size) != size) fail("the connection is closed");
    link->commands = output_commands;
    output_end = output;
    output_commands = 0;
}

static void finish_jobs(struct link *link) {
    begin_command(3 + link->job_count);
    WORDS("XACK", "jobs", "workers");
    for (int i = 0; i < link->job_count; i++) WORDS(link->jobs[i]);
    begin_command(2 + link->job_count);
    WORDS("XDEL", "jobs");
    for (int i = 0; i < link->job_count; i++) WORDS(link->jobs[i]);
    link->job_count = 0;
}

void send_batch(struct link *link) {
    if (link->job_count) finish_jobs(link);
    send_round(link, workload != GET && workload != SCAN && workload != CLOSURE);
}

static void send_second_round(struct link *link) {
    char number[24];
    if (workload == JOB) {
        sprintf(number, "%d", calls_per_batch);
        COMMAND("XREADGROUP", "GROUP", "workers", "load", "COUNT", number, "STREAMS", "jobs", ">");
    } else {
        COMMAND("MULTI");
        begin_command(5);
        WORDS("MSET");
        for (int i = 0; i < 2; i++) {
            append_word("balance:", link->accounts[i]);
            sprintf(number, "%ld", link->balances[i] + (i == 0 ? -1 : 1));
            WORDS(number);
        }
        COMMAND("EXEC");
    }
    send_round(link, true);
}

static void take_text(struct link *link, const char *text, long bytes) {
    int number = link->texts++;
    if (workload == GET && bytes != value_bytes) fail("a value has another size");
    if (workload == SCAN && bytes != KEY_BYTES + value_bytes) fail("a member has another size");
    if (workload == CLOSURE) link->balances[number % 2] = atol(text);
    // After the name of the stream, each job has an ID, the name of its field, and its message.
    if (workload == JOB && link->is_second_round && number % 3 == 1) {
        if (link->job_count == CALLS_MAX || bytes >= JOB_ID_BYTES_MAX) fail("a job is malformed");
        strcpy(link->jobs[link->job_count++], text);
    }
}

// Takes a line that begins a value. A missing value, a failed condition and an aborted transaction
// all have the size -1.
static void take_line(struct link *link, const char *line) {
    long number = atol(line + 1);
    bool is_sync = link->awaits_syncs && link->values_left <= SYNC_REPLIES;
    switch (line[0]) {
    case '+': break;
    case ':':
        if (number < 1 && (is_sync || workload == PAYMENT || workload == JOB)) fail(line);
        break;
    case '*':
        if (number < 1) fail(line);
        link->values_left += number;
        break;
    case '$':
        if (number < 0) fail(line);
        link->text_bytes = number;
        return;
    default: fail(line);
    }
    link->values_left--;
}

// Returns whether the round has completed its batch.
static bool end_round(struct link *link) {
    link->texts = 0;
    if (workload != CLOSURE && workload != JOB) return true;
    link->is_second_round = !link->is_second_round;
    if (link->is_second_round) {
        send_second_round(link);
        return false;
    }
    if (workload == JOB && link->job_count != calls_per_batch) fail("a job is missing");
    return true;
}

int receive(struct link *link) {
    char *next = link->input, *end = next + link->input_bytes;
    ssize_t size = read(link->socket, end, sizeof link->input - link->input_bytes);
    if (size <= 0) fail("the connection is closed");
    end += size;
    int batches = 0;
    while (true) {
        bool is_text = link->text_bytes >= 0;
        char *last = is_text ? next + link->text_bytes : memchr(next, '\r', end - next);
        if (!last || end - last < 2) break;
        *last = 0;
        if (link->values_left == 0) link->values_left = link->commands;
        if (is_text) {
            take_text(link, next, link->text_bytes);
            link->text_bytes = -1;
            link->values_left--;
        } else {
            take_line(link, next);
        }
        next = last + 2;
        if (link->values_left == 0) batches += end_round(link);
    }
    link->input_bytes = end - next;
    memmove(link->input, next, link->input_bytes);
    return batches;
}
