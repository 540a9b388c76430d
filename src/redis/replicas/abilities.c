/*
 * What a replica can store, and the replicas that are refused because of that.
 *
 * Redis discards a command that it does not know together with its transaction, and continues. It
 * also drops its data before it finds out that it cannot load a full sync. So a replica gets only
 * what it is known to support (types/dump/needs.h).
 *
 * The handshake reveals little: Redis 7.4 looks like 7.0, Redis 7 may have loaded modules, and
 * Redis 8 may be built without them. The operator, or a cut-over, declares the rest in a record
 * without a link (store/records/follow.h), which 0.8 can store, too:
 *
 *     replica:HOST:PORT ─► abilities, and for an RDB file also accepted losses, with commas
 */
#include "redis/replicas/replica.h"

#include "base/number.h"
#include "cluster/interface/health.h"
#include "store/values/links.h"
#include "types/dump/index_record.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    REFUSAL_SHOWN_MS = 30 * 1000, /* A replica that still runs is refused again before that. */
    REFUSAL_RETRY_MS = 5 * 1000,  /* Each attempt looks at all keys. */
};

/* ---- abilities ---- */

void replica_announces(struct replica *replica, struct slice capability)
{
    struct copy_options *options = &replica->options;
    const enum value_type type = value_type_named(capability);
    replica->follows_splits |= slice_is_word(capability, LINK_SPLIT_NAME);
    options->abilities |= type < VALUE_TYPES                                ? type_bit(type)
                          : slice_is_word(capability, INDEX_RECORD_NAME)    ? NEED_INDEXES
                          : slice_is_word(capability, NEEDS_ALL_CAPABILITY) ? NEEDS_ALL
                          : slice_is_word(capability, "rdb-channel-repl") /* Redis 8 */
                              ? NEED_FIELD_TTLS
                              : 0;
}

void replica_announces_version(struct replica *replica, struct slice version)
{
    const uint8_t *dot = version.size == 0 ? NULL : memchr(version.data, '.', version.size);
    int64_t major;
    if (dot != NULL && number_parse(slice_of(version.data, (size_t)(dot - version.data)), &major)) {
        replica->options.is_valkey_9 = major >= 9;
        replica->options.abilities |= NEED_SERVER_ALIAS | (major >= 9 ? NEED_FIELD_TTLS : 0);
    }
}

static void name_record(const struct replica *replica, char ret_name[REPLICA_RECORD_SIZE])
{
    (void)snprintf(ret_name, REPLICA_RECORD_SIZE, NEEDS_RECORD_PREFIX "%s:%u", replica->host,
                   replica->port);
}

void replica_read_declaration(const struct replica *replica, struct buf *out)
{
    const struct map *map = view_map(replica->connection->front->node);
    char wanted[REPLICA_RECORD_SIZE];
    struct buf name = {0};
    bool is_found = false;
    name_record(replica, wanted);
    buf_append(&name, wanted, strlen(wanted) - 1);
    while (map != NULL && !is_found && link_next_record(map, "", &name, out)) {
        is_found = slice_equal_string(buf_slice(&name), wanted);
    }
    if (!is_found) {
        buf_clear(out);
    }
    buf_done(&name);
}

uint32_t replica_lacks(const struct replica *replica, uint32_t needs)
{
    needs &= ~replica->options.abilities;
    if (needs == 0) {
        return 0;
    }
    struct buf declared = {0};
    replica_read_declaration(replica, &declared);
    needs &= ~needs_parse(buf_slice(&declared));
    buf_done(&declared);
    return needs;
}

/* ---- refusals ---- */

/* Returns the replica's entry, or else the oldest one. */
static struct refusal *find_refusal(const struct replica *replica, bool *ret_is_own)
{
    struct refusal *all = replica->connection->front->redis->replication->refusals;
    struct refusal *oldest = all;
    char name[REPLICA_RECORD_SIZE];
    name_record(replica, name);
    for (size_t i = 0; i < REFUSALS_MAX; i++) {
        if (strcmp(all[i].record, name) == 0) {
            *ret_is_own = true;
            return &all[i];
        }
        oldest = all[i].time_ms < oldest->time_ms ? &all[i] : oldest;
    }
    *ret_is_own = false;
    return oldest;
}

static void explain(const struct refusal *refusal, struct buf *out)
{
    const char *address = refusal->record + strlen(NEEDS_RECORD_PREFIX);
    if ((refusal->lacking & NEED_DIGESTS) != 0) {
        buf_print(out,
                  "the replica %s gets no writes until some XADD IDMP ids expire, because they are "
                  "stored as digests, which only a standby site of this version reads",
                  address);
        return;
    }
    buf_print(out, "the replica %s gets no writes, because it is not known to support ", address);
    needs_print(refusal->lacking, out);
    buf_print(out,
              ". Upgrade it or load the modules, and then run: kvapp client kv.follow record "
              "'' %s ",
              refusal->record);
    needs_print(refusal->lacking | refusal->declared, out);
}

void replica_note_refusal(const struct replica *replica, uint32_t lacking, struct buf *sentence)
{
    bool is_own;
    struct refusal *refusal = find_refusal(replica, &is_own);
    struct buf declared = {0};
    replica_read_declaration(replica, &declared);
    *refusal = (struct refusal){.time_ms = front_now_ms(replica->connection->front),
                                .lacking = lacking,
                                .declared = needs_parse(buf_slice(&declared))};
    name_record(replica, refusal->record);
    explain(refusal, sentence);
    buf_done(&declared);
}

void replica_forget_refusal(const struct replica *replica)
{
    bool is_own;
    struct refusal *refusal = find_refusal(replica, &is_own);
    if (is_own) {
        *refusal = (struct refusal){0};
    }
}

bool replica_was_just_refused(const struct replica *replica)
{
    bool is_own;
    const struct refusal *refusal = find_refusal(replica, &is_own);
    return is_own && replica_lacks(replica, refusal->lacking) != 0 &&
           front_now_ms(replica->connection->front) < refusal->time_ms + REFUSAL_RETRY_MS;
}

void replication_check_health(const struct kvapp_node *node, struct health *health)
{
    const struct front *front = front_of(node);
    if (view_of(node).state != NODE_SERVING || front->config->is_witness) {
        return;
    }
    const struct refusal *all = front->redis->replication->refusals;
    for (size_t i = 0; i < REFUSALS_MAX; i++) {
        if (all[i].lacking != 0 && front_now_ms(front) < all[i].time_ms + REFUSAL_SHOWN_MS) {
            struct buf sentence = {0};
            explain(&all[i], &sentence);
            health_add(health, HEALTH_REPLICA_REFUSED, front->config->id, "%.*s",
                       SLICE_ARGS(buf_slice(&sentence)));
            buf_done(&sentence);
            return;
        }
    }
}

/* ---- INFO ---- */

static bool lacks_indexes(const struct replica *replica)
{
    const struct kv *kv = view_keys(replica->connection->front->node);
    return (replica->options.abilities & NEED_INDEXES) == 0 && !replica->options.is_rdb_only &&
           kv != NULL && kv_database_counts(kv, INDEXES_DATABASE).stored > 0;
}

void replica_warn_of_indexes(struct replica *replica)
{
    if (!replica->is_warned_of_indexes && lacks_indexes(replica)) {
        replica->is_warned_of_indexes = true;
        TRACE(replica->connection->front->trace, TRACE_WARN,
              "replica %s:%u receives the keys, but not the search indexes. KV.INDEXES returns the "
              "commands that create them",
              replica->host, replica->port);
    }
}

static uint64_t count_keys(const struct front *front, enum value_type type)
{
    const struct kv *kv = view_keys(front->node);
    return kv == NULL || value_kinds[type]->module == NULL ? 0 : kv_later_type_count(kv, type);
}

void replication_put_modules(const struct front *front, struct buf *out)
{
    const struct list *all = &front->redis->replication->replicas;
    const size_t begin = out->size;
    for (unsigned type = LATER_TYPE_FIRST; type < VALUE_TYPES; type++) {
        if (count_keys(front, type) > 0) {
            buf_print(out, "%s%s=%" PRIu64, out->size == begin ? "repl_module_keys:" : ",",
                      value_type_name(type), count_keys(front, type));
        }
    }
    if (out->size > begin) {
        buf_print(out, "\r\n");
    }
    size_t without_indexes = 0;
    for (struct list *at = all->next; at != all; at = at->next) {
        const struct replica *replica = REPLICA_OF(at);
        if (lacks_indexes(replica)) {
            buf_print(out, "repl_without_indexes%zu:ip=%s,port=%u\r\n", without_indexes++,
                      replica->host, replica->port);
        }
    }
}
