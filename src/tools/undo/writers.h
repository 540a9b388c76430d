/*
 * The writers store planned keys in the cluster, and record each result with plan_note_send. Both
 * survive a failover, and may buffer keys until they are flushed.
 */
#ifndef TOOLS_UNDO_WRITERS_H
#define TOOLS_UNDO_WRITERS_H

#include "kvapp/client.h"
#include "tools/undo/plan.h"
#include "tools/undo/undo_replay.h"

#include <stdio.h>

/* What both writers share. A function that returns false has set `error`. */
struct key_writer {
    const struct plan *plan;
    struct kvapp_client *client;
    uint32_t timeout_ms;
    char error[1024];  /* the first reason to stop; empty: there is none */
    char refusal[256]; /* the reason for the last SEND_REFUSED */
};

/* Records an error of the client library, and returns false. */
static inline bool key_writer_fail(struct key_writer *writer, int status)
{
    const char *detail = kvapp_client_error(writer->client);
    if (writer->error[0] == '\0') {
        (void)snprintf(writer->error, sizeof writer->error, "%s%s%.900s",
                       kvapp_err_sentence(status), detail[0] == '\0' ? "" : ": ", detail);
    }
    return false;
}

/* ---- Redis keys, functions, users and search indexes ---- */

struct redis_writer;

struct redis_writer *redis_writer_new(struct key_writer *base);
bool redis_writer_add(struct redis_writer *writer, const struct planned_key *key);
bool redis_writer_flush(struct redis_writer *writer);
/* Free the client first: requests in flight refer to the writer. */
void redis_writer_free(struct redis_writer *writer);

/* ---- etcd keys ---- */

struct etcd_writer;

struct etcd_writer *etcd_writer_new(struct key_writer *base);
bool etcd_writer_add(struct etcd_writer *writer, const struct planned_key *key);
bool etcd_writer_flush(struct etcd_writer *writer);
/* Flush it first, and free the client afterwards. */
void etcd_writer_free(struct etcd_writer *writer);

/* Asks the cluster for its id as an etcd client. Returns 0 or an error of `client`. */
int read_etcd_cluster_id(struct kvapp_client *client, uint64_t *ret_id);

/* ---- repair.c ---- */

/* Returns how many bytes undo may add to the data while leaving room for the application.
 * UINT64_MAX: the cluster does not report its free memory. */
uint64_t repair_room(struct kvapp_client *client);

/* Returns false if it had to stop early, with the reason in ret_writer->error. In `ret_writer`,
 * only `error` and `refusal` remain valid. */
bool repair_run(struct plan *plan, struct undo_replay *replay,
                const struct kvapp_client_options *options, struct key_writer *ret_writer);

#endif
