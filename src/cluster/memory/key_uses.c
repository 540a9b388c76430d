#include "cluster/memory/key_uses.h"

#include "base/amounts.h"
#include "cluster/cluster_clock.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "store/commands/call.h"
#include "store/commands/command_table.h"
#include "store/encoding/command_iterator.h"

enum {
    TABLE_SHARES = 2, /* of memory_share: a fortieth of the limit */
    TABLE_SIZE_MAX = 64 * 1024 * 1024,
    TABLE_SIZE_MIN = 256 * 1024,
    REHASHED_SIZE_MAX = 4 * 1024 * 1024, /* Growing a larger table would stall the server. */
    MISSED_SIZE_MAX = 64 * 1024,         /* of caller.missed_keys */
    INTERVAL_US = 100 * 1000,
    QUIET_US = 1000 * 1000,      /* between messages without news, which tell of a new table */
    SWAPS_PER_TURN = 100 * 1000, /* keys that keep their uses in a SWAPDB: some 20 ms */
    PLACES_PER_MESSAGE = USAGE_NEWS_MAX / sizeof(uint64_t),
};

/* ---- this server's clients ---- */

/* A follower's clock may be behind the entries that it has applied. */
static uint64_t now_ms(struct kvapp_node *node)
{
    return larger(cluster_clock_now_ms(node), kv_time_ms(node_kv(node)));
}

const struct usage *key_uses_now(struct kvapp_node *node)
{
    const struct kv *kv = node_kv(node);
    struct usage *usage = &node->uses->usage;
    usage_flush(usage);
    usage->now_ms = now_ms(node);
    usage->counts = policy_counts_uses(kv_policy(kv));
    usage->log_factor = (uint64_t)kv_setting(kv, SETTING_LFU_LOG_FACTOR)->number;
    usage->decay_ms = (uint64_t)kv_setting(kv, SETTING_LFU_DECAY_TIME)->number * 60 * 1000;
    return usage;
}

bool key_uses_are_noted(const struct kvapp_node *node)
{
    return node->uses->table != 0;
}

static void key_uses_note(struct kvapp_node *node, struct caller *caller, unsigned database,
                          struct slice key, bool is_write)
{
    struct usage *usage = &node->uses->usage;
    usage->now_ms = now_ms(node);
    if (is_write) {
        usage_touch_later(usage, database, key);
        return;
    }
    if (usage_touch(usage, database, key)) {
        return;
    }
    /* Keys that do not exist would displace those that do. */
    const struct map *map = kv_map(node_kv(node));
    struct item room;
    if (map != NULL && database < map->database_count &&
        items_get(&map->databases[database].items, key, &room) != NULL) {
        usage_add(usage, database, key);
    } else if (caller != NULL && !node_leads(node) &&
               caller->missed_keys.size + key.size < MISSED_SIZE_MAX) {
        buf_put_u8(&caller->missed_keys, (uint8_t)database);
        buf_put_sized(&caller->missed_keys, key);
    }
}

void key_uses_note_request(struct kvapp_node *node, struct caller *caller, unsigned database,
                           const struct command_row *row, const struct resp_request *request)
{
    if (!command_row_uses_keys(row)) {
        return;
    }
    const struct key_places places = redis_key_places(row, request);
    for (size_t i = 0; i < key_places_count(&places); i++) {
        key_uses_note(node, caller, database, request->arguments[key_places_at(&places, i)],
                      (row->flags & ROW_WRITES) != 0);
    }
}

void key_uses_note_missed(struct caller *caller, bool was_read)
{
    const bool counts = was_read && key_uses_are_noted(caller->node);
    for (struct reader keys = reader_of(buf_slice(&caller->missed_keys));
         counts && keys.left > 0;) {
        const unsigned database = reader_u8(&keys);
        key_uses_note(caller->node, NULL, database, reader_sized(&keys), false);
    }
    buf_done(&caller->missed_keys);
}

static void note_reads(struct caller *caller, const struct command *command)
{
    const struct command_row *row = command_row(command);
    const bool reads = command_is_call(command->operation)
                           ? (row->flags & ROW_WRITES) == 0 && command_row_uses_keys(row)
                           : (row->traits & (READS_VALUES | IS_RANGE)) == READS_VALUES;
    struct command_keys keys;
    struct slice key;
    if (reads) {
        for (command_keys_begin(&keys, command); command_keys_next(&keys, &key);) {
            key_uses_note(caller->node, caller, keys.database, key, false);
        }
    }
}

void key_uses_note_command(struct caller *caller, struct slice bytes)
{
    struct command_iterator commands = command_iterator_of_encoded(bytes);
    for (struct command command; command_next(&commands, &command);) {
        note_reads(caller, &command);
    }
}

/* ---- other servers ---- */

int key_uses_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct key_uses *uses = node->uses;
    struct peer_key_uses message;
    const int err = peer_key_uses_decode(payload, &message);
    if (err != 0 || !key_uses_are_noted(node)) {
        return err;
    }
    (void)key_uses_now(node);
    usage_merge(&uses->usage, message.entries);
    memory_reports_hear_held(&node->memory.members, io_now_us(node->io), from, message.held);
    for (size_t i = 0; i < newest_members(node)->count; i++) {
        struct key_uses_peer *peer = &uses->peers[i];
        if (newest_members(node)->members[i].id == from &&
            (peer->id != from || peer->table != message.table)) {
            *peer = (struct key_uses_peer){.id = from, .table = message.table, .place = 0};
        }
    }
    return 0;
}

static void tell(struct kvapp_node *node, struct send_buffer *out, struct slice entries)
{
    const struct peer_key_uses message = {
        .table = node->uses->table, .held = node->memory.held, .entries = entries};
    peer_key_uses_encode(&message, send_buffer_begin(out));
    send_buffer_end(out);
}

/* `with_entries`: also sends the news, and the next part of the table to those who lack it. */
static void tell_all(struct kvapp_node *node, bool with_entries)
{
    struct key_uses *uses = node->uses;
    struct buf part = {0};
    for (size_t i = 0; i < newest_members(node)->count; i++) {
        const uint64_t id = newest_members(node)->members[i].id;
        struct key_uses_peer *peer = &uses->peers[i];
        struct send_buffer *out = shared_send_buffer(&node->shared, id);
        if (out == NULL) {
            continue;
        }
        buf_clear(&part);
        if (with_entries) {
            buf_append_slice(&part, buf_slice(&uses->usage.news));
        }
        if (with_entries && peer->id == id && peer->place != SIZE_MAX) {
            peer->place = usage_export(&uses->usage, peer->place, PLACES_PER_MESSAGE, &part);
        }
        tell(node, out, buf_slice(&part));
    }
    buf_done(&part);
    uses->sent_held = node->memory.held;
    if (with_entries) {
        buf_clear(&uses->usage.news);
        uses->sent_us = io_now_us(node->io);
    }
}

static bool has_something_to_tell(const struct kvapp_node *node)
{
    const struct key_uses *uses = node->uses;
    bool has = uses->usage.news.size > 0 || node->memory.held > 0 || uses->sent_held > 0;
    for (size_t i = 0; i < newest_members(node)->count; i++) {
        has = has || (uses->peers[i].id == newest_members(node)->members[i].id &&
                      uses->peers[i].place != SIZE_MAX);
    }
    return has;
}

/* ---- the table ---- */

/* Returns a size with 1.5 to 2 entries per key, so that large values need only a small table. */
static uint64_t wanted_size(const struct usage *usage, uint64_t key_count)
{
    if (key_count + key_count / 2 < usage->count) {
        return usage->count * sizeof *usage->entries;
    }
    const uint64_t size = TABLE_SIZE_MIN + 2 * key_count * sizeof *usage->entries;
    return size <= REHASHED_SIZE_MAX ? size : TABLE_SIZE_MAX;
}

void key_uses_step(struct kvapp_node *node)
{
    struct key_uses *uses = node->uses;
    if (kv_policy(node_kv(node)) == POLICY_NOEVICTION) {
        if (key_uses_are_noted(node)) {
            kv_use_table(node_kv(node), NULL);
            key_uses_done(uses);
        }
        return;
    }
    if (!key_uses_are_noted(node)) {
        uses->table = io_random(node->io) | 1;
        prng_init(&uses->usage.chance, uses->table);
    }
    (void)key_uses_now(node);
    const uint64_t share = memory_share(&node->memory, TABLE_SIZE_MAX / TABLE_SHARES);
    const uint64_t wanted = wanted_size(&uses->usage, kv_key_count(node_kv(node)));
    usage_resize(&uses->usage, least(wanted, TABLE_SHARES * share));
    uses->usage.swaps_left = SWAPS_PER_TURN;
    kv_use_table(node_kv(node), &uses->usage);
    const uint64_t quiet_us = io_now_us(node->io) - uses->sent_us;
    const uint64_t held = node->memory.held;
    if (quiet_us >= QUIET_US || (quiet_us >= INTERVAL_US && has_something_to_tell(node))) {
        tell_all(node, true);
    } else if (held > uses->sent_held + share / 8 || uses->sent_held > held + share / 8) {
        tell_all(node, false);
    }
}

void key_uses_done(struct key_uses *uses)
{
    usage_resize(&uses->usage, 0);
    *uses = (struct key_uses){0};
}
