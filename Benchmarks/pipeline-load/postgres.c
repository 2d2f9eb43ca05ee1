// PostgreSQL in libpq's pipeline mode, with prepared statements. An address is a connection string.
// A batch is one transaction, so its writes share a sync, as in the other stores.
#include <libpq-fe.h>
#include <stdlib.h>

#include "load.h"

static const char *const statements[] = {
    [PUT] = "insert into items values ($1, $2) on conflict (key) do update set value = $2",
    [GET] = "select value from items where key = $1",
    [TRANSFER] = "insert into accounts values ($1, -1), ($2, 1) on conflict (key)"
                 " do update set balance = accounts.balance + excluded.balance",
};

struct link {
    PGconn *server;
    int batches_in_flight;
};

static void require(struct link *link, bool has_succeeded) {
    if (!has_succeeded) fail(PQerrorMessage(link->server));
}

struct link *open_link(const char *address, int *descriptor) {
    struct link *link = calloc(1, sizeof *link);
    if (!link) fail("out of memory");
    link->server = PQconnectdb(address);
    require(link, PQstatus(link->server) == CONNECTION_OK);
    PGresult *result = PQprepare(link->server, "call", statements[workload], 0, NULL);
    require(link, PQresultStatus(result) == PGRES_COMMAND_OK);
    PQclear(result);
    require(link, PQenterPipelineMode(link->server));
    *descriptor = PQsocket(link->server);
    return link;
}

void add_call(struct link *link, const struct call *call) {
    const char *values[] = {call->key, workload == PUT ? call->value : call->second_key};
    int count = workload == GET ? 1 : 2;
    require(link, PQsendQueryPrepared(link->server, "call", count, values, NULL, NULL, 0));
}

void send_batch(struct link *link) {
    require(link, PQpipelineSync(link->server));
    link->batches_in_flight++;
}

int receive(struct link *link) {
    require(link, PQconsumeInput(link->server));
    int batches = 0;
    while (batches < link->batches_in_flight && !PQisBusy(link->server)) {
        PGresult *result = PQgetResult(link->server);
        // A null pointer separates the results of two statements.
        if (!result) continue;
        switch (PQresultStatus(result)) {
        case PGRES_PIPELINE_SYNC: batches++; break;
        case PGRES_COMMAND_OK: break;
        case PGRES_TUPLES_OK:
            if (PQntuples(result) != 1 || PQgetlength(result, 0, 0) != value_bytes)
                fail("a value is missing");
            break;
        default: fail(PQresultErrorMessage(result));
        }
        PQclear(result);
    }
    link->batches_in_flight -= batches;
    return batches;
}
