#include "cluster/memory/eviction.h"

#include "base/amounts.h"
#include "base/number.h"
#include "cluster/disk/disk_full.h"
#include "cluster/memory/key_uses.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "store/commands/call.h"
#include "store/executor/executor.h"
#include "store/strings/growth.h"
#include "store/values/changes.h"
#include "store/values/victims.h"

#include <stdlib.h>

enum {
    SNAPSHOT_PARTS = 32,
    MARGIN_PARTS = 50,
    MARGIN_MIN = 1536 * 1024, /* a few appends, but at most an eighth of the cache */
    /* Each search frees this part more than is needed, so that not every write causes one. */
    AHEAD_PARTS = 500,
    COMMANDS_SIZE_MAX = LIMIT(128 * 1024, 1024),
    STREAM_PARTS = 4,          /* The change stream may crowd out this part of the cache, */
    STREAM_KEPT = 1024 * 1024, /* and keeps these bytes even if no key can be evicted. */
    TRIMMED_MAX = 64 * 1024,   /* entries that one command removes from it */
    XTRIM_NUMBER = 1021,
    SNAPSHOT_WAIT_MS = 1000,
    NEW_KEY_MS = 3000,       /* the minimum age of a key that is evicted ahead of colder ones */
    RESERVED_MS = 1000,      /* how long room is kept for the retry of a write */
    WAIT_MS_MAX = 10 * 1000, /* Then writes are refused, so that their clients learn the cause. */
};

STATIC_CHECK(2 * NEW_KEY_MS < WAIT_MS_MAX, "new keys become evictable before writes time out");

/* ---- sizes ---- */

static uint64_t state_max(const struct kvapp_node *node)
{
    return node->memory.members.nearest.memory.state_max;
}

/* Returns the room for what other members have taken since they last told the leader. */
static uint64_t margin_of(uint64_t capacity)
{
    return larger(capacity / MARGIN_PARTS, least(capacity / 8, MARGIN_MIN));
}

static uint64_t margin(const struct kvapp_node *node)
{
    return margin_of(state_max(node));
}

static uint64_t kept_of(uint64_t capacity)
{
    return capacity - margin_of(capacity) - capacity / SNAPSHOT_PARTS;
}

static uint64_t size_to_keep(const struct kvapp_node *node)
{
    return kept_of(state_max(node));
}

/* Returns that size without this server's temporary memory. Other members do not report theirs. */
static uint64_t usual_size(const struct kvapp_node *node)
{
    const struct memory_report *nearest = &node->memory.members.nearest;
    const bool is_own = nearest->id == node->config.id && nearest->memory.kind != PEER_MEMORY_DISK;
    return kept_of(larger(state_max(node), is_own ? node->memory.usual_max : 0));
}

/* A write whose size is unknown may fail after all, so it evicts only the share of temporary
 * memory. */
static uint64_t protected_size(const struct kvapp_node *node)
{
    return memory_protected_size(usual_size(node), node->eviction->exempt);
}

/* Open requests will soon be part of the state. */
static uint64_t size_now(const struct kvapp_node *node)
{
    const struct eviction *eviction = node->eviction;
    const uint64_t size = kv_memory(node_kv(node)) + node->shared.waiting_bytes + eviction->growth;
    return eviction->reserved == 0
               ? size
               : size + least(eviction->reserved, minus(size_to_keep(node), protected_size(node)));
}

/* Returns the most memory that one write can get after all evictable keys are gone. Writes may then
 * use the margin too, so non-evictable keys count only once they exceed the spare room. */
static uint64_t size_after_evictions(const struct kvapp_node *node)
{
    return least(size_to_keep(node), minus(state_max(node), node->eviction->exempt));
}

static uint64_t size_to_wait(const struct kvapp_node *node)
{
    return minus(node->memory.members.room, node->eviction->found_nothing ? 0 : margin(node));
}

/* Whether some member still holds deleted keys in memory, as during a snapshot. */
static bool is_held(const struct kvapp_node *node)
{
    return memory_held_by_snapshots(&node->memory) > 0;
}

/* After the limit was lowered, evicting may take minutes. Meanwhile clients may write half as many
 * bytes as are evicted. They may not while a snapshot holds evicted keys and the limit is one of
 * the system, since the process would then exceed that limit. */
static bool is_shrinking(const struct kvapp_node *node)
{
    return kv_memory(node_kv(node)) >= state_max(node) - margin(node) &&
           (!is_held(node) || node->memory.members.nearest.memory.kind == PEER_MEMORY_OPTION);
}

static uint64_t waited_ms(const struct kvapp_node *node)
{
    const uint64_t since_ms = node->eviction->waits_since_ms;
    return since_ms == 0 ? 0 : minus(state_machine_request_ms(&node->machine), since_ms);
}

/* ---- choosing ---- */

/* Returns the call whose arguments are these words and an integer. It refers to `arguments`. */
static struct command call_of(int64_t number, uint8_t database, const struct slice *words,
                              size_t count, uint64_t integer, struct buf *arguments)
{
    char text[INTEGER_TEXT_SIZE_MAX];
    const char *digits = number_write_before(text + sizeof text, (int64_t)integer);
    buf_clear(arguments);
    for (size_t i = 0; i < count; i++) {
        buf_put_sized(arguments, words[i]);
    }
    buf_put_sized(arguments, slice_of(digits, (size_t)(text + sizeof text - digits)));
    return command_call(call_row(number), database, buf_slice(arguments));
}

/* Makes the command that frees so many bytes, or a part of them. Returns false if no key may go. */
static bool choose(struct kvapp_node *node, uint64_t bytes, bool is_for_snapshot)
{
    struct eviction *eviction = node->eviction;
    const uint64_t skipped = kv_skipped_revisions(node_kv(node));
    const struct victim_search search = {
        .map = kv_map(node_kv(node)),
        .usage = key_uses_now(node),
        .chance = &eviction->chance,
        .memory = bytes + state_max(node) / AHEAD_PARTS,
        .written_after = is_for_snapshot ? eviction->unheld_index + skipped : 0,
        .spared_from = is_for_snapshot ? eviction->aged_index + skipped + 1 : 0,
        .first_database = eviction->first_database,
    };
    size_t count;
    struct victim *victims = victims_choose(&search, &count);
    struct buf arguments = {0};
    struct buf commands = {0};
    for (size_t i = 0; i < count && commands.size < COMMANDS_SIZE_MAX; i++) {
        const struct command call = call_of(EVICT_NUMBER, victims[i].database, &victims[i].key, 1,
                                            victims[i].revision, &arguments);
        command_encode_into_batch(&call, &commands);
        eviction->freeing += victims[i].memory;
    }
    if (count > 0) {
        const struct command batch = command_batch(buf_slice(&commands), true);
        command_encode(&batch, &eviction->command);
    }
    buf_done(&commands);
    buf_done(&arguments);
    free(victims);
    return count > 0;
}

/* Makes the command that trims the change stream by `bytes`, but not below `kept` bytes. Returns
 * false if the stream is that small already. */
static bool trim_stream(struct kvapp_node *node, uint64_t bytes, uint64_t kept)
{
    const struct map *map = kv_map(node_kv(node));
    const struct changes_size stream = changes_size(map);
    if (stream.length == 0 || stream.memory <= kept || stream.memory <= STREAM_KEPT) {
        return false;
    }
    const uint64_t entry_size = stream.memory / stream.length + 1;
    const uint64_t wanted = least(bytes, stream.memory - kept) + state_max(node) / AHEAD_PARTS;
    const uint64_t count = least(least(wanted / entry_size + 1, TRIMMED_MAX), stream.length);
    /* Entries on their way lengthen the stream, so MAXLEN may remove that many more. */
    const struct slice words[] = {changes_name(map), slice_of_string("MAXLEN")};
    struct buf arguments = {0};
    const struct command trim =
        call_of(XTRIM_NUMBER, 0, words, 2, stream.length - count, &arguments);
    command_encode(&trim, &node->eviction->command);
    buf_done(&arguments);
    node->eviction->freeing += count * entry_size;
    if (!node->eviction->has_trimmed) {
        char size[SIZE_TEXT];
        node->eviction->has_trimmed = true;
        TRACE(
            &node->trace, TRACE_WARN,
            "the change stream uses %s of the cache, so it is trimmed below changes-stream-length, "
            "and slow readers miss changes: lower that setting or add memory",
            number_describe_size(stream.memory, size));
    }
    return true;
}

/* A new leader first applies what its predecessor has evicted. */
static bool may_search(const struct kvapp_node *node)
{
    const struct eviction *eviction = node->eviction;
    return eviction->freeing == 0 && eviction->searched_index != eviction->seen_index &&
           node->core.applied_term == raft_term(node->core.raft) && !kv_is_suspended(node_kv(node));
}

static void search(struct kvapp_node *node)
{
    struct eviction *eviction = node->eviction;
    const uint64_t size = size_now(node);
    const uint64_t size_beside_snapshot = minus(size_to_wait(node), margin(node));
    if (size > size_to_keep(node)) {
        eviction->searched_index = eviction->seen_index;
        const uint64_t excess = size - size_to_keep(node);
        eviction->found_nothing = !trim_stream(node, excess, size_to_keep(node) / STREAM_PARTS) &&
                                  !choose(node, excess, false) &&
                                  !trim_stream(node, excess, STREAM_KEPT);
    } else if (eviction->takes_new_keys && size > size_beside_snapshot) {
        eviction->searched_index = eviction->seen_index;
        (void)choose(node, size - size_beside_snapshot, true);
    } else {
        eviction->found_nothing = false;
    }
}

/* ---- the turn ---- */

/* Whether there will be more room soon. Entries on their way may bring keys that may go. */
static bool expects_room(const struct kvapp_node *node)
{
    const struct kv *kv = node_kv(node);
    return waited_ms(node) < WAIT_MS_MAX &&
           (!node->eviction->found_nothing || is_held(node) ||
            kv_applied_index(kv) < raft_last_index(node->core.raft) ||
            kv_next_expiry(kv) <= kv_time_ms(kv));
}

/* On a full disk, what is left of the log is for the deletes of clients, unless evictions can make
 * a snapshot fit. */
static bool spares_log(const struct kvapp_node *node)
{
    const struct disk_full *disk = node->disk_full;
    return disk_full_is_short(disk) &&
           (node->memory.members.nearest.memory.kind != PEER_MEMORY_DISK ||
            disk_full_quorum(disk) == PEER_DISK_PACKED || size_now(node) <= size_to_keep(node));
}

/* Tracks which keys are newer than the members' snapshots, and which of them may be evicted. */
static void track_new_keys(struct kvapp_node *node)
{
    struct eviction *eviction = node->eviction;
    const uint64_t now_ms = state_machine_request_ms(&node->machine);
    eviction->unheld_index = is_held(node) ? eviction->unheld_index : eviction->seen_index;
    eviction->takes_new_keys =
        is_held(node) && (eviction->takes_new_keys || waited_ms(node) >= SNAPSHOT_WAIT_MS);
    if (now_ms >= eviction->marked_ms + NEW_KEY_MS) {
        eviction->aged_index = eviction->marked_index;
        eviction->marked_index = eviction->seen_index;
        eviction->marked_ms = now_ms;
        eviction->searched_index = 0; /* The same state now has more candidates. */
    }
}

void eviction_step(struct kvapp_node *node)
{
    struct eviction *eviction = node->eviction;
    if (!node->memory.is_cache || raft_role(node->core.raft) != RAFT_LEADER || spares_log(node)) {
        if (eviction->is_active) {
            eviction_done(eviction);
            node->memory.makes_room = false;
        }
        return;
    }
    if (!eviction->is_active) {
        eviction->is_active = true;
        eviction->unheld_index = kv_applied_index(node_kv(node));
        prng_init(&eviction->chance, io_random(node->io));
    }
    eviction->seen_index = kv_applied_index(node_kv(node));
    if (kv_map(node_kv(node)) != NULL) {
        eviction->exempt = victims_exempt_memory(kv_map(node_kv(node)));
    }
    if (eviction->command.size == 0 && eviction->index <= eviction->seen_index) {
        eviction->credit = is_shrinking(node) ? eviction->credit + eviction->freeing / 2 : 0;
        eviction->freeing = 0;
    }
    if (size_now(node) < size_to_wait(node)) {
        eviction->waits_since_ms = 0;
    }
    if (eviction->waits_since_ms == 0 &&
        shared_now_ms(&node->shared) >= eviction->reserved_until_ms) {
        eviction->reserved = 0;
    }
    track_new_keys(node);
    if (may_search(node)) {
        search(node);
    }
    node->memory.makes_room = expects_room(node);
}

void eviction_applied(struct kvapp_node *node)
{
    const struct eviction *eviction = node->eviction;
    if (eviction->is_active && kv_applied_index(node_kv(node)) > eviction->seen_index &&
        (eviction->waits_since_ms != 0 || size_now(node) > size_to_keep(node))) {
        node->shared.more_work = true;
    }
}

static bool has_room(const struct kvapp_node *node)
{
    return !node->memory.makes_room || size_now(node) < size_to_wait(node);
}

/* Whether a write of this size may go on although there is no room. */
static bool takes_credit(struct kvapp_node *node, size_t size)
{
    struct eviction *eviction = node->eviction;
    if (size <= eviction->credit) {
        eviction->credit -= size;
        eviction->waits_since_ms = 0;
        return true;
    }
    if (eviction->waits_since_ms == 0) {
        eviction->waits_since_ms = state_machine_request_ms(&node->machine) + 1;
    }
    return false;
}

bool eviction_admits_write(struct kvapp_node *node, struct slice command)
{
    struct eviction *eviction = node->eviction;
    const struct map *map = kv_map(node_kv(node));
    const uint64_t growth =
        result_growth(map, command) + (map == NULL ? 0 : kv_kept_size(map, command));
    const uint64_t before = eviction->growth;
    /* Evict nothing for a write that could never fit. */
    eviction->growth = growth < size_after_evictions(node) ? growth : 0;
    if (has_room(node) || !write_needs_space(command) ||
        takes_credit(node, command.size + eviction->growth)) {
        eviction->growth = 0;
        return true;
    }
    node->shared.more_work = node->shared.more_work || eviction->growth != before;
    return false;
}

bool eviction_rejects_upload(const struct kvapp_node *node, const struct request *request,
                             struct slice command)
{
    struct command part;
    if (!node->eviction->is_active || !operation_has(command.data[0], CHANGES_UPLOAD) ||
        command_decode(command, &part) != 0 || (part.options & OPTION_MAY_FREE) != 0 ||
        part.expected_revision <= size_after_evictions(node)) {
        return false;
    }
    memory_refuse_size(&node->memory, request,
                       part.expected_revision > size_to_keep(node)
                           ? "the write is larger than the whole cache: it"
                           : "keys that cannot be evicted leave no room for the write: it",
                       part.expected_revision);
    return true;
}

uint64_t eviction_room_max(const struct kvapp_node *node)
{
    const uint64_t size = kv_memory(node_kv(node));
    const uint64_t beside_keys = minus(size, node->memory.usage.bytes[MEMORY_KEYS]);
    const bool can_evict = node->memory.makes_room && !node->eviction->found_nothing;
    return can_evict
               ? minus(usual_size(node), larger(beside_keys, least(size, protected_size(node))))
               : 0;
}

static void reserve(struct kvapp_node *node, uint64_t bytes)
{
    struct eviction *eviction = node->eviction;
    eviction->reserved = larger(eviction->reserved, least(bytes, eviction_room_max(node)));
}

void eviction_make_room(struct kvapp_node *node, uint64_t bytes)
{
    struct eviction *eviction = node->eviction;
    /* A write that fails a second time did not know its full size, so it gets a larger margin. */
    const uint64_t wanted = bytes + (eviction->reserved == 0 ? bytes / 8 : bytes / 2);
    if (bytes > eviction->reserved) {
        reserve(node, wanted);
    } else if (eviction->freeing == 0 && !is_held(node) && size_now(node) <= size_to_keep(node)) {
        /* The data is small enough, and still the write was refused: a member counts freed memory
         * as reusable that its buffers now occupy. Evict more to make up for that. */
        reserve(node, eviction->reserved + (size_to_keep(node) - size_now(node)) + bytes / 8);
    }
    eviction->reserved_until_ms = shared_now_ms(&node->shared) + RESERVED_MS;
    node->shared.more_work = true;
}

bool eviction_frees_more(struct kvapp_node *node, uint64_t bytes)
{
    const uint64_t room = minus(usual_size(node), kv_memory(node_kv(node)));
    if (room + bytes / 2 >= eviction_room_max(node)) {
        /* The members may not have reported the gain of the last evictions yet. */
        return shared_now_ms(&node->shared) < node->eviction->reserved_until_ms;
    }
    eviction_make_room(node, room + bytes);
    return true;
}

bool eviction_admits_scripts(struct kvapp_node *node, size_t size)
{
    return has_room(node) || takes_credit(node, size);
}

struct slice eviction_take_command(struct kvapp_node *node, uint64_t index)
{
    struct eviction *eviction = node->eviction;
    const struct slice command = buf_slice(&eviction->command);
    if (command.size == 0 || !disk_full_has_room(node->disk_full, command.size)) {
        return slice_of(NULL, 0);
    }
    eviction->index = index;
    eviction->evicted_ms = shared_now_ms(&node->shared);
    buf_clear(&eviction->command);
    return command;
}

void eviction_done(struct eviction *eviction)
{
    buf_done(&eviction->command);
    *eviction = (struct eviction){.first_database = eviction->first_database};
}
