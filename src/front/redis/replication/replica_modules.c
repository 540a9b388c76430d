/*
 * Warns of replicas that may lack a module. Such a replica cannot load a full sync that has a key
 * of the module's type, and it rejects the module's commands together with their transactions.
 *
 * Redis's handshake does not list modules, and its version proves nothing: Redis 7 may have loaded
 * them, and Redis 8 may be built without them. So a type is unconfirmed until the replica announces
 * it, as `kvapp migrate` does, or acknowledges a full sync that contained it.
 *
 * Search indexes break no replica, but only a standby site receives them.
 */
#include "front/redis/replication/replica.h"

#include "state/commands/dump/index_record.h"
#include "state/values/modules.h"

#include <inttypes.h>

static uint64_t count_keys(const struct front *front, enum value_type type)
{
    const struct kv *kv = view_keys(front->node);
    return kv == NULL || value_kinds[type]->module == NULL ? 0 : kv_later_type_count(kv, type);
}

uint32_t replication_stored_modules(const struct front *front)
{
    uint32_t types = 0;
    for (unsigned type = LATER_TYPE_FIRST; type < VALUE_TYPES; type++) {
        types |= count_keys(front, type) > 0 ? type_bit(type) : 0;
    }
    return types;
}

static uint32_t unconfirmed_types(const struct replica *replica)
{
    return replica->options.is_rdb_only
               ? 0
               : replication_stored_modules(replica->connection->front) & ~replica->confirmed_types;
}

static bool lacks_indexes(const struct replica *replica)
{
    const struct kv *kv = view_keys(replica->connection->front->node);
    return !replica->takes_indexes && !replica->options.is_rdb_only && kv != NULL &&
           kv_database_counts(kv, INDEXES_DATABASE).stored > 0;
}

void replica_announces(struct replica *replica, struct slice capability)
{
    replica->takes_indexes |= slice_is_word(capability, INDEX_RECORD_NAME);
    const enum value_type type = value_type_named(capability);
    replica->confirmed_types |= type < VALUE_TYPES ? type_bit(type) : 0;
}

void replica_warn_of_modules(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const uint32_t types = unconfirmed_types(replica) & ~replica->warned_types;
    replica->warned_types |= types;
    for (unsigned type = LATER_TYPE_FIRST; type < VALUE_TYPES; type++) {
        if ((types & type_bit(type)) != 0) {
            TRACE(front->trace, TRACE_WARN,
                  "replica %s:%u needs the module %s, because the cluster has keys of the type %s. "
                  "Check its MODULE LIST: without the module, it fails a full sync or loses writes",
                  replica->host, replica->port, value_kinds[type]->module_name,
                  value_type_name(type));
        }
    }
    if (!replica->is_warned_of_indexes && lacks_indexes(replica)) {
        replica->is_warned_of_indexes = true;
        TRACE(front->trace, TRACE_WARN,
              "replica %s:%u receives the keys, but not the search indexes. KV.INDEXES returns the "
              "commands that create them",
              replica->host, replica->port);
    }
}

void replication_put_unconfirmed(const struct front *front, struct buf *out)
{
    const struct list *all = &front->redis->replication->replicas;
    uint32_t types = 0;
    for (struct list *at = all->next; at != all; at = at->next) {
        types |= unconfirmed_types(REPLICA_OF(at));
    }
    char names[MODULE_NAMES_SIZE];
    buf_append_slice(out, slice_of_string(module_names_text(types, names)));
    buf_put_u8(out, 0);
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
    size_t number = 0;
    size_t without_indexes = 0;
    for (struct list *at = all->next; at != all; at = at->next) {
        const struct replica *replica = REPLICA_OF(at);
        const char *names[VALUE_TYPES];
        const size_t count = module_names(unconfirmed_types(replica), names);
        for (size_t i = 0; i < count; i++) {
            buf_print(out, "repl_unconfirmed_module%zu:name=%s,ip=%s,port=%u\r\n", number++,
                      names[i], replica->host, replica->port);
        }
        if (lacks_indexes(replica)) {
            buf_print(out, "repl_without_indexes%zu:ip=%s,port=%u\r\n", without_indexes++,
                      replica->host, replica->port);
        }
    }
}
