#include "tools/undo/plan.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "state/commands/dump/dump.h"
#include "state/etcd/keyspace.h"
#include "state/etcd/versions.h"
#include "tools/common/interrupt.h"

#include <inttypes.h>

enum { SAMPLE_SIZE_MAX = 60, KEYS_PER_CHECK = 4096 };

void tally_add(struct tally *tally, enum outcome outcome, unsigned database, struct slice key)
{
    struct buf *text = &tally->samples[outcome];
    if (tally->counts[outcome]++ >= SAMPLES_MAX) {
        return;
    }
    buf_print(text, "%s\"", text->size > 0 ? ", " : "");
    escape_text(slice_of(key.data, least(key.size, SAMPLE_SIZE_MAX)), text);
    buf_print(text, "\"%s", key.size > SAMPLE_SIZE_MAX ? "..." : "");
    if (database != 0 && database < DATABASES) {
        buf_print(text, " (database %u)", database);
    }
}

void tally_done(struct tally *tally)
{
    for (size_t i = 0; i < OUTCOMES; i++) {
        buf_done(&tally->samples[i]);
    }
}

/* A restored key has new revisions and may be stored differently, so this compares dumps. */
static bool has_same_value(const struct item *past, const struct item *present, bool with_ttls)
{
    if (past->type == TYPE_STRING && present->type == TYPE_STRING) {
        return slice_equal(past->value, present->value);
    }
    const struct item *items[] = {past, present};
    struct buf dumps[2] = {{0}};
    for (size_t i = 0; i < 2; i++) {
        const enum rdb_type own = dump_type(items[i], 0);
        const enum rdb_type type = own == RDB_HASH_EXPIRING && !with_ttls ? RDB_HASH : own;
        buf_put_u8(&dumps[i], (uint8_t)type);
        dump_value(items[i], 0, type, &dumps[i]);
    }
    const bool is_same = slice_equal(buf_slice(&dumps[0]), buf_slice(&dumps[1]));
    buf_done(&dumps[0]);
    buf_done(&dumps[1]);
    return is_same;
}

static bool is_same(const struct plan *plan, const struct item *past, const struct item *present)
{
    const uint64_t past_ms = past->facts.expires_ms;
    const uint64_t present_ms = present->facts.expires_ms;
    const bool has_same_ttl =
        past_ms == present_ms || (plan->shifts_ttls && past_ms != 0 && present_ms > past_ms);
    return has_same_ttl && has_same_value(past, present, !plan->shifts_ttls);
}

/* Returns whether the key's TTL or lease lets it be restored, and fills in what that takes. */
static bool is_alive(const struct plan *plan, struct planned_key *key)
{
    if (key->database != ETCD_KEYS_DATABASE) {
        const uint64_t expires_ms = key->item->facts.expires_ms;
        key->shift_ms = plan->shifts_ttls ? minus(plan->now_ms, plan->mistake_ms) : 0;
        return expires_ms == 0 || expires_ms + key->shift_ms > plan->now_ms;
    }
    const int64_t id = etcd_version_of(key->item).lease;
    struct etcd_lease lease;
    if (id == 0 || (!plan->is_foreign && etcd_lease_find(kv_map(plan->later->kv), id, &lease) &&
                    !etcd_lease_is_ending(&lease))) {
        return true;
    }
    if (plan->shifts_ttls && etcd_lease_find(kv_map(plan->later->past), id, &lease)) {
        key->lease_ttl = lease.ttl;
    }
    return key->lease_ttl != 0;
}

static enum outcome decide(const struct plan *plan, const struct key_walk *walk,
                           struct planned_key *key)
{
    if (plan->is_foreign) {
        return is_alive(plan, key) ? OUTCOME_MISSING : OUTCOME_EXPIRED;
    }
    const struct map *map = kv_map(plan->later->kv);
    const uint64_t last = later_writes_last(plan->later, walk, plan->first);
    struct item room;
    const struct item *present = map_find_stored(map, key->database, key->item->key, &room);
    if (present != NULL && present->facts.expires_ms != 0 &&
        present->facts.expires_ms <= map->time_ms) {
        present = NULL;
    }
    if (!plan->replaces && (last == 0 || last < plan->first)) {
        return OUTCOME_UNAFFECTED;
    }
    if (present != NULL && (plan->is_current || !plan->replaces) &&
        is_same(plan, key->item, present)) {
        return OUTCOME_SAME;
    }
    if (!plan->replaces && last > plan->last) {
        return present != NULL ? OUTCOME_WRITTEN : OUTCOME_DELETED;
    }
    key->revision = present == NULL ? 0 : present->facts.modify;
    return !is_alive(plan, key) ? OUTCOME_EXPIRED
           : present == NULL    ? OUTCOME_MISSING
                                : OUTCOME_OVERWRITTEN;
}

static bool check_in(struct plan *plan)
{
    if (progress_is_due(&plan->progress)) {
        uint64_t count = minus(plan->restored, plan->revived);
        for (size_t i = 0; i < OUTCOMES; i++) {
            count += plan->tally.counts[i];
        }
        (void)fprintf(stderr, "%" PRIu64 " keys", count);
    }
    return !interrupt_pending();
}

bool plan_next(struct plan *plan, struct key_walk *walk, struct planned_key *ret_key)
{
    walk->selection = plan->later->selection;
    walk->map = kv_map(plan->later->past);
    for (const struct item *item; (item = key_walk_next(walk)) != NULL;) {
        if ((walk->rank % KEYS_PER_CHECK == 0 && !check_in(plan)) ||
            (plan->before_key != NULL && !plan->before_key(plan))) {
            return false;
        }
        if (map_is_expired(walk->map, item)) {
            continue;
        }
        struct planned_key key = {.database = walk->database, .item = item};
        key.outcome = decide(plan, walk, &key);
        if (key.outcome == OUTCOME_MISSING || key.outcome == OUTCOME_OVERWRITTEN) {
            *ret_key = key;
            return true;
        }
        tally_add(&plan->tally, key.outcome, key.database, item->key);
    }
    return false;
}
