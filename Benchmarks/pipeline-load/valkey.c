// The protocol of Valkey and Redis. An address is PORT or PORT/replicated, on this machine.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "load.h"

// WAITAOF returns when the primary and one replica have synced the connection's writes.
// It asks the replicas once. If the question arrives with the writes, they answer "not yet", and
// report again only after up to a second. WAIT delays the question until a replica has the writes.
static const char await_syncs[] = "WAIT 1 0\r\nWAITAOF 1 1 0\r\n";

// The first byte of each line of an answer. A dot stands for a value, and 1 for a positive number.
static const char *const call_shapes[] = {[PUT] = "+", [GET] = "$.", [TRANSFER] = "+++*::"};
static const char syncs_shape[] = "1*11";

struct link {
    int socket;
    bool awaits_syncs;
    // The shape of the answers to a batch, and the place of the next line in it.
    char shape[6 * CALLS_MAX + sizeof syncs_shape];
    int line;
    char input[1 << 16];
    size_t input_bytes;
};

static char output[CALLS_MAX * (VALUE_BYTES_MAX + 256)], *output_end = output;
static char value_header[32];

static void append(const char *text) { output_end = stpcpy(output_end, text); }

static void append_line(const char *head, const char *argument) {
    append(head);
    append(argument);
    append("\r\n");
}

struct link *open_link(const char *address, int *descriptor) {
    struct link *link = calloc(1, sizeof *link);
    if (!link) fail("out of memory");
    struct sockaddr_in server = {AF_INET, htons(atoi(address)), {htonl(INADDR_LOOPBACK)}};
    *descriptor = link->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(link->socket, (struct sockaddr *)&server, sizeof server)) fail("no connection");
    setsockopt(link->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    link->awaits_syncs = workload != GET && strstr(address, "/replicated");
    for (int i = 0; i < calls_per_batch; i++) strcat(link->shape, call_shapes[workload]);
    if (link->awaits_syncs) strcat(link->shape, syncs_shape);
    sprintf(value_header, "$%d\r\n", value_bytes);
    return link;
}

void add_call(struct link *link, const struct call *call) {
    (void)link;
    switch (workload) {
    case PUT:
        append_line("*3\r\n$3\r\nSET\r\n$16\r\n", call->key);
        append_line(value_header, call->value);
        break;
    case GET:
        append_line("*2\r\n$3\r\nGET\r\n$16\r\n", call->key);
        break;
    case TRANSFER:
        append("*1\r\n$5\r\nMULTI\r\n");
        append_line("*2\r\n$4\r\nDECR\r\n$16\r\n", call->key);
        append_line("*2\r\n$4\r\nINCR\r\n$16\r\n", call->second_key);
        append("*1\r\n$4\r\nEXEC\r\n");
        break;
    }
}

void send_batch(struct link *link) {
    if (link->awaits_syncs) append(await_syncs);
    ssize_t size = output_end - output;
    if (write(link->socket, output, size) != size) fail("the connection is closed");
    output_end = output;
}

static bool has_shape(const char *line, char shape) {
    switch (shape) {
    case '.': return true;
    case '$': return line[0] == '$' && atoi(line + 1) == value_bytes;
    case '1': return line[0] == ':' && atoi(line + 1) >= 1;
    default: return line[0] == shape;
    }
}

int receive(struct link *link) {
    char *line = link->input, *end = line + link->input_bytes;
    ssize_t size = read(link->socket, end, sizeof link->input - link->input_bytes);
    if (size <= 0) fail("the connection is closed");
    end += size;
    int batches = 0;
    // The load's values contain no line breaks.
    for (char *last; (last = memchr(line, '\n', end - line)); line = last + 1) {
        *last = 0;
        if (!has_shape(line, link->shape[link->line++])) fail(line);
        if (link->shape[link->line]) continue;
        link->line = 0;
        batches++;
    }
    link->input_bytes = end - line;
    memmove(link->input, line, link->input_bytes);
    return batches;
}
