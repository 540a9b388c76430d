/*
 * Statistics about the state. While a call is suspended, its changes must not be visible yet, and
 * the trees may be inconsistent. These functions then return the values saved before the call. The
 * counts may lag a few entries behind the applied index, its time and its digest.
 */
#include "store/commands/internal_call.h"
#include "store/kv/etcd_databases.h"
#include "store/kv/state.h"
#include "store/records/users.h"

void kv_keep_position(struct kv *kv)
{
    CHECK(!kv->is_suspended);
    kv->figures.applied = kv->store.index;
    kv->figures.revision = kv->store.map.revision;
    kv->figures.time_ms = kv->store.map.time_ms;
    kv->figures.digest = kv_digest(kv);
    kv->figures.next_expiry_ms = map_next_expiry(&kv->store.map);
    kv->figures.notify = kv->store.map.notify;
}

void kv_keep_figures(struct kv *kv)
{
    const struct kv_figures before = kv->figures;
    const uint64_t digest = users_digest(&kv->store.map);
    const bool knows_users = before.knows_users && before.users_digest == digest;
    kv->figures = (struct kv_figures){
        .memory = kv_memory(kv),
        .weight = kv_weight(kv),
        .sessions = kv->sessions.count,
        .needs_no_password = knows_users ? before.needs_no_password : kv_needs_no_password(kv),
        .knows_users = true,
        .users_digest = digest,
    };
    kv_keep_position(kv);
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        kv->figures.databases[i] = kv_database_counts(kv, i);
    }
    if (kv->backups_digest != backups_digest(&kv->store.map)) {
        kv->backups_digest = backups_digest(&kv->store.map);
        backups_summarize(&kv->store.map, &kv->backups);
    }
}

void kv_suspend(struct kv *kv, bool is_suspended)
{
    kv->is_suspended = is_suspended;
}

bool kv_is_suspended(const struct kv *kv)
{
    return kv->is_suspended;
}

uint64_t kv_applied_index(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.applied : kv->store.index;
}

uint64_t kv_revision(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.revision : kv->store.map.revision;
}

uint64_t kv_time_ms(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.time_ms : kv->store.map.time_ms;
}

uint32_t kv_notify(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.notify : kv->store.map.notify;
}

const struct setting *kv_setting(const struct kv *kv, enum setting_id id)
{
    return &kv->store.map.settings[id];
}

enum eviction_policy kv_policy(const struct kv *kv)
{
    return map_policy(&kv->store.map);
}

unsigned kv_followed(const struct kv *kv)
{
    return kv->store.map.followed;
}

uint64_t kv_next_expiry(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.next_expiry_ms : map_next_expiry(&kv->store.map);
}

uint64_t kv_session_count(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.sessions : kv->sessions.count;
}

uint64_t kv_digest(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.digest
                            : kv_state_digest(kv, map_digest(&kv->store.map), kv->sessions.digest);
}

struct kv_key_counts kv_database_counts(const struct kv *kv, unsigned database)
{
    if (kv->is_suspended && database < STORED_DATABASES) {
        return kv->figures.databases[database];
    }
    if (database >= kv->store.map.database_count) {
        return (struct kv_key_counts){0};
    }
    struct kv_key_counts counts = {
        .stored = items_count(&kv->store.map.databases[database].items),
        .expiring = kv->store.map.databases[database].items.expiring,
        .of_fields = kv->store.map.databases[database].items.of_fields,
    };
    memcpy(counts.of_later_types, kv->store.map.databases[database].of_later_types,
           sizeof counts.of_later_types);
    return counts;
}

uint64_t kv_later_type_count(const struct kv *kv, enum value_type type)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < DATABASES; i++) {
        count += kv_database_counts(kv, i).of_later_types[type - LATER_TYPE_FIRST];
    }
    return count;
}

uint64_t kv_key_count(const struct kv *kv)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < USERS_DATABASE; i++) {
        count += kv_database_counts(kv, i).stored;
    }
    return count;
}

uint64_t kv_expiring_count(const struct kv *kv)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < STORED_DATABASES; i++) {
        count += kv_database_counts(kv, i).expiring;
    }
    return count;
}

uint64_t kv_memory(const struct kv *kv)
{
    if (kv->is_suspended) {
        return kv->figures.memory;
    }
    uint64_t memory = 0;
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        memory += items_memory(&kv->store.map.databases[i].items);
    }
    return memory;
}

uint64_t kv_weight(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.weight : map_weight(&kv->store.map);
}

bool kv_needs_no_password(const struct kv *kv)
{
    return kv->is_suspended ? kv->figures.needs_no_password
                            : users_need_no_password(&kv->store.map);
}

void kv_backups(const struct kv *kv, struct backup_summary *ret_summary)
{
    if (kv->is_suspended) {
        *ret_summary = kv->backups;
    } else {
        backups_summarize(&kv->store.map, ret_summary);
    }
}

uint64_t kv_index_before_notes(const struct kv *kv)
{
    return kv->last_note == kv_applied_index(kv) ? kv->before_notes : kv_applied_index(kv);
}

/* ---- etcd's keyspace ---- */

uint64_t kv_kept_size(const struct map *map, struct slice write)
{
    struct command call;
    const bool is_internal =
        command_call_number(write) >= INTERNAL_CALL_FIRST && command_decode(write, &call) == 0;
    return is_internal && features_databases() != NULL ? features_databases()->kept_size(map, &call)
                                                       : 0;
}

uint64_t kv_history_bytes(const struct map *map)
{
    return features_databases() != NULL ? features_databases()->history_bytes(map) : 0;
}

uint64_t kv_etcd_users_digest(const struct map *map)
{
    return map_items_digest(map, ETCD_AUTH_DATABASE);
}

bool kv_internal_reply_is_cut_off(const struct reply *reply)
{
    return features_databases()->reply_is_cut_off(reply);
}
