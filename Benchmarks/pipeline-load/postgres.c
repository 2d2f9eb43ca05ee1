// PostgreSQL in libpq's pipeline mode, with prepared statements. An address is a connection string.
// A batch is one transaction, so its writes share a sync, as in the other stores.
// Benchmarks/comparison/postgres.sql has the tables, and the function of a payment.
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

static const char *const calls[] = {
    [PUT] = "insert into items values ($1, $2) on conflict (key) do update set value = $2",
    [GET] = "select value from items where key = $1",
    [SCAN] = "select value, key from items where key >= $1 order by key limit 100",
    [CONDITIONAL_PUT] = "update items set value = $2, version = version + 1"
                        " where key = $1 and version = $3",
    [TRANSFER] = "insert into accounts values ($1, -1), ($2, 1) on conflict (key)"
                 " do update set balance = accounts.balance + excluded.balance",
    [CLOSURE] = "select cents, account from balances where account in ($1, $2)"
                " order by account for update",
    [PAYMENT] = "select pay($1, $2, $3, $4, $5)",
    [JOB] = "insert into jobs (message) values ($1)",
};
_Static_assert(SCAN_LIMIT == 100, "the statement repeats the limit");

// The statements that closures and jobs need beside their calls.
static const struct { enum workload workload; const char *name, *text; } steps[] = {
    {CLOSURE, "begin", "begin"},
    {CLOSURE, "write", "update balances set cents = case account when $1 then $2::int8 else $4 end"
                       " where account in ($1, $3)"},
    {CLOSURE, "commit", "commit"},
    {JOB, "claim", "update jobs set due = now() + '30 s', attempts = attempts + 1 where id = any"
                   " (array(select id from jobs where due <= now() order by id limit $1"
                   " for update skip locked)) returning id, message"},
    {JOB, "finish", "delete from jobs where id = any ($1::int8[])"},
};

enum { NUMBER_BYTES = 24 };

struct link {
    PGconn *server;
    int rounds_in_flight;
    bool is_second_round;
    // The two accounts of a closure, each followed by its new balance.
    char balances[4][NUMBER_BYTES];
    // The jobs that this connection has claimed and not yet finished, as an array; or no text.
    char jobs[CALLS_MAX * NUMBER_BYTES];
};

static void require(struct link *link, bool has_succeeded) {
    if (!has_succeeded) fail(PQerrorMessage(link->server));
}

static void prepare(struct link *link, const char *name, const char *text) {
    PGresult *result = PQprepare(link->server, name, text, 0, NULL);
    require(link, PQresultStatus(result) == PGRES_COMMAND_OK);
    PQclear(result);
}

struct link *open_link(const char *address, int *descriptor) {
    struct link *link = calloc(1, sizeof *link);
    if (!link) fail("out of memory");
    link->server = PQconnectdb(address);
    require(link, PQstatus(link->server) == CONNECTION_OK);
    if (!calls[workload]) fail("PostgreSQL does not have this workload");
    prepare(link, "call", calls[workload]);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        if (steps[i].workload == workload) prepare(link, steps[i].name, steps[i].text);
    require(link, PQenterPipelineMode(link->server));
    *descriptor = PQsocket(link->server);
    return link;
}

static void execute(struct link *link, const char *name, int count, const char *const *values) {
    require(link, PQsendQueryPrepared(link->server, name, count, values, NULL, NULL, 0));
}

#define LIST(...) (const char *const[]){__VA_ARGS__}
#define EXECUTE(link, name, ...) \
    execute(link, name, sizeof LIST(__VA_ARGS__) / sizeof(char *), LIST(__VA_ARGS__))

void add_call(struct link *link, const struct call *call) {
    switch (workload) {
    case PUT:
    case INDEX: EXECUTE(link, "call", call->key, call->value); break;
    case GET:
    case SCAN: EXECUTE(link, "call", call->key); break;
    case CONDITIONAL_PUT: EXECUTE(link, "call", call->key, call->value, call->old_version); break;
    case TRANSFER: EXECUTE(link, "call", call->key, call->second_key); break;
    case JOB: EXECUTE(link, "call", call->value); break;
    case PAYMENT:
        EXECUTE(link, "call", call->id, call->key, call->second_key, call->cents, call->value);
        break;
    case CLOSURE:
        execute(link, "begin", 0, NULL);
        EXECUTE(link, "call", call->key, call->second_key);
        break;
    }
}

static void send_round(struct link *link) {
    require(link, PQpipelineSync(link->server));
    link->rounds_in_flight++;
}

void send_batch(struct link *link) {
    if (link->jobs[0]) EXECUTE(link, "finish", link->jobs);
    send_round(link);
}

static void send_second_round(struct link *link) {
    if (workload == JOB) {
        char count[NUMBER_BYTES];
        sprintf(count, "%d", calls_per_batch);
        EXECUTE(link, "claim", count);
    } else {
        char (*words)[NUMBER_BYTES] = link->balances;
        EXECUTE(link, "write", words[0], words[1], words[2], words[3]);
        execute(link, "commit", 0, NULL);
    }
    send_round(link);
}

static void take_rows(struct link *link, const PGresult *result) {
    int rows = PQntuples(result);
    if (rows == 0) fail("a row is missing");
    if (workload == PAYMENT) {
        if (strcmp(PQgetvalue(result, 0, 0), "1") != 0) fail("a payment is not booked");
    } else if (workload == CLOSURE) {
        if (rows != 2) fail("an account is missing");
        for (int row = 0; row < rows; row++) {
            long balance = atol(PQgetvalue(result, row, 0)) + (row == 0 ? -1 : 1);
            snprintf(link->balances[2 * row], NUMBER_BYTES, "%s", PQgetvalue(result, row, 1));
            snprintf(link->balances[2 * row + 1], NUMBER_BYTES, "%ld", balance);
        }
    } else if (workload == JOB) {
        if (rows != calls_per_batch) fail("a job is missing");
        char *end = link->jobs;
        for (int row = 0; row < rows; row++)
            end = stpcpy(stpcpy(end, row == 0 ? "{" : ","), PQgetvalue(result, row, 0));
        strcpy(end, "}");
    } else if (PQgetlength(result, rows - 1, 0) != value_bytes) {
        fail("a value has another size");
    }
}

// Returns whether the round has completed its batch.
static bool end_round(struct link *link) {
    link->rounds_in_flight--;
    if (workload != CLOSURE && workload != JOB) return true;
    link->is_second_round = !link->is_second_round;
    if (link->is_second_round) send_second_round(link);
    return !link->is_second_round;
}

int receive(struct link *link) {
    require(link, PQconsumeInput(link->server));
    int batches = 0;
    while (link->rounds_in_flight > 0 && !PQisBusy(link->server)) {
        PGresult *result = PQgetResult(link->server);
        // A null pointer separates the results of two statements.
        if (!result) continue;
        switch (PQresultStatus(result)) {
        case PGRES_PIPELINE_SYNC: batches += end_round(link); break;
        case PGRES_TUPLES_OK: take_rows(link, result); break;
        case PGRES_COMMAND_OK:
            if (strcmp(PQcmdTuples(result), "0") == 0) fail("a statement has changed no row");
            break;
        default: fail(PQresultErrorMessage(result));
        }
        PQclear(result);
    }
    return batches;
}
