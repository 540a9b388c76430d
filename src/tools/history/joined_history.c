/*
 * The history of a shard begins with that of the cluster which it was split from. An archive stores
 * each entry once, so this joins the places of a set (tools/backup/set.h):
 *
 *     PLACE           base ───── FREEZE ──┤               until the archiver notices the split
 *     PLACE/shard-0                 │     ├──── base ───►
 *     PLACE/shard-1                 └─────────── base ───►
 *
 * All parts belong to one chain. The *seam* is the entry after which a place continues it. The
 * digests in the later part prove that the parts belong together.
 */
#include "tools/history/archive_history.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/encoding/command.h"
#include "store/slots/records.h"
#include "tools/archive/catalog.h"
#include "tools/backup/set.h"

#include <stdio.h>
#include <stdlib.h>

struct joined_history {
    struct history history;
    struct history *earlier; /* an archive, or another joined history */
    char *earlier_name;
    struct history *later; /* the shard's own archive */
    uint64_t chain;        /* the last one that is taken from `earlier` */
    uint64_t seam;         /* UINT64_MAX: `later` does not have that chain. */
    struct history *used;  /* the part that was read last */
};

static struct joined_history *joined_of(struct history *history)
{
    return CONTAINER_OF(history, struct joined_history, history);
}

static const struct archive_chain *later_chain(const struct joined_history *joined, uint64_t id)
{
    return catalog_find_chain(archive_history_catalog(joined->later), id);
}

/* ---- the ranges ---- */

/* Copies the bases of one of the part's ranges, up to `last_index`, to the last joined range. */
static void add_bases(struct history *history, const struct history *part, size_t range,
                      uint64_t last_index)
{
    for (size_t i = 0; i < part->base_count; i++) {
        if (part->bases[i].range == range && part->bases[i].at.index <= last_index) {
            history->bases[history->base_count] = part->bases[i];
            history->bases[history->base_count++].range = history->range_count - 1;
        }
    }
}

/* Returns how many ranges precede the seam or reach it. */
static size_t count_earlier(const struct history *earlier, uint64_t chain, uint64_t seam)
{
    size_t count = earlier->range_count;
    while (count > 0 && (earlier->ranges[count - 1].chain != chain ||
                         earlier->ranges[count - 1].first.index > seam)) {
        count--;
    }
    return count;
}

static void add_earlier(struct joined_history *joined)
{
    struct history *history = &joined->history;
    const size_t count = count_earlier(joined->earlier, joined->chain, joined->seam);
    for (size_t i = 0; i < count; i++) {
        struct history_range *range = &history->ranges[history->range_count++];
        *range = joined->earlier->ranges[i];
        const bool reaches = range->chain == joined->chain && range->last.index >= joined->seam;
        if (reaches) {
            const struct history_range rest =
                ranges_follow_log(later_chain(joined, joined->chain),
                                  (struct history_point){joined->seam, range->first.time_ms});
            range->last = rest.last;
            range->ends_at_gap = rest.ends_at_gap;
        }
        add_bases(history, joined->earlier, i, reaches ? joined->seam : UINT64_MAX);
    }
}

static void add_later(struct joined_history *joined, size_t position)
{
    struct history *history = &joined->history;
    const struct history_range *range = &joined->later->ranges[position];
    const size_t count = history->range_count;
    if (count == 0 || history->ranges[count - 1].chain != range->chain ||
        history->ranges[count - 1].last.index < range->first.index) {
        history->ranges[history->range_count++] = *range;
    }
    add_bases(history, joined->later, position, UINT64_MAX);
}

/* Rebuilds the ranges and the bases in place. A part never gains bases, so the arrays suffice. */
static void publish(struct joined_history *joined)
{
    const struct history *later = joined->later;
    const struct archive_chain *continued = later_chain(joined, joined->chain);
    size_t position = 0;
    joined->history.range_count = joined->history.base_count = 0;
    while (continued != NULL && position < later->range_count &&
           later_chain(joined, later->ranges[position].chain) < continued) {
        add_later(joined, position++);
    }
    add_earlier(joined);
    while (position < later->range_count) {
        add_later(joined, position++);
    }
}

/* ---- the source ---- */

static bool has_base(const struct history *history, const struct history_base *base)
{
    for (size_t i = 0; i < history->base_count; i++) {
        if (strcmp(history->bases[i].name, base->name) == 0) {
            return true;
        }
    }
    return false;
}

static bool load_base(struct history *history, const struct history_base *base,
                      struct history_state *ret_state)
{
    struct joined_history *joined = joined_of(history);
    struct history *part = has_base(joined->later, base) ? joined->later : joined->earlier;
    const uint64_t loss_count = part->loss_count;
    if (part->source->load(part, base, ret_state)) {
        return true;
    }
    history->loss_count += part->loss_count - loss_count;
    publish(joined);
    return history_fail(history, "%s", part->error);
}

/* Passes on the entries up to the seam. */
struct reading {
    struct history_visitor visitor;
    struct history_visitor *caller;
    uint64_t seam;
    bool is_ended; /* by the caller */
};

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct reading *reading = CONTAINER_OF(visitor, struct reading, visitor);
    if (entry->index > reading->seam) {
        return false;
    }
    reading->is_ended = !reading->caller->on_entry(reading->caller, entry, is_void);
    return !reading->is_ended;
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct reading *reading = CONTAINER_OF(visitor, struct reading, visitor);
    reading->is_ended = !reading->caller->on_mark(reading->caller, index, digest);
    return !reading->is_ended;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct joined_history *joined = joined_of(history);
    const struct history_range whole = *range;
    const uint64_t seam = whole.chain == joined->chain               ? joined->seam
                          : later_chain(joined, whole.chain) != NULL ? 0
                                                                     : UINT64_MAX;
    struct reading reading = {{on_entry, on_mark}, visitor, seam, false};
    bool is_read = true;
    if (from <= seam) {
        struct history_range part = whole;
        part.last.index = least(part.last.index, seam);
        joined->used = joined->earlier;
        is_read = joined->used->source->read(joined->used, &part, from, &reading.visitor);
    }
    if (is_read && !reading.is_ended && whole.last.index > seam) {
        joined->used = joined->later;
        is_read = joined->used->source->read(joined->used, &whole, larger(from, seam + 1), visitor);
    }
    publish(joined);
    history->loss_count += !is_read && range->last.index < whole.last.index;
    return is_read || history_fail(history, "%s", joined->used->error);
}

static void on_time_found(struct history *history)
{
    struct history *used = joined_of(history)->used;
    used->on_time_found(used);
}

static void free_joined(struct history *history)
{
    struct joined_history *joined = joined_of(history);
    history_free(joined->earlier);
    history_free(joined->later);
    free(joined->earlier_name);
    free(joined);
}

static const struct history_source source = {load_base, read_entries, free_joined};

/* Takes over both parts, and the name of the earlier one. */
static struct history *join(struct history *earlier, char *earlier_name, struct history *later,
                            uint64_t chain, uint64_t seam)
{
    struct joined_history *joined = memory_new(1, sizeof *joined);
    const size_t capacity = earlier->base_count + later->base_count;
    *joined = (struct joined_history){
        .history = {.source = &source,
                    .name = later->name,
                    .ranges = memory_new(capacity, sizeof(struct history_range)),
                    .bases = memory_new(capacity, sizeof(struct history_base)),
                    .is_unchecked = earlier->is_unchecked || later->is_unchecked,
                    .on_time_found = on_time_found},
        .earlier = earlier,
        .earlier_name = earlier_name,
        .later = later,
        .chain = chain,
        .seam = seam,
        .used = later,
    };
    publish(joined);
    return &joined->history;
}

/* ---- finding the earlier part ---- */

struct set_place {
    char *name;
    enum archive_check check;
};

static uint64_t seam_of(const struct archive_chain *chain)
{
    return chain->objects[0].id.first - 1;
}

static uint64_t generation_of(const struct archive_chain *chain)
{
    return chain->tail.term >> RAFT_GENERATION_SHIFT;
}

struct freeze_search {
    struct history_visitor visitor;
    bool is_found;
};

static bool on_seam(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct command command;
    if (!is_void && command_decode(entry_command(entry->kind, entry->payload), &command) == 0 &&
        command.operation == OPERATION_CALL && command.number == SHARD_NUMBER) {
        struct reader arguments = reader_of(command.arguments);
        CONTAINER_OF(visitor, struct freeze_search, visitor)->is_found =
            slice_is_word(reader_sized(&arguments), "freeze");
    }
    return false;
}

/* Other shards have the same chain and indexes, but only the parent has FREEZE at the seam. */
static bool is_parent(struct history *history, const struct archive_chain *child)
{
    const uint64_t seam = seam_of(child);
    const size_t count = count_earlier(history, child->tail.chain, seam);
    struct freeze_search search = {.visitor = {on_seam, history_skip_mark}};
    if (count > 0 && history->ranges[count - 1].last.index >= seam) {
        (void)history->source->read(history, &history->ranges[count - 1], seam, &search.visitor);
    }
    return search.is_found;
}

/* Returns NULL if the place has no log, or cannot be read. */
static struct history *open_part(const struct set_place *set, const char *name)
{
    char ignored[HISTORY_ERROR_SIZE];
    return archive_history_find_log(name, ignored, sizeof ignored) == ARCHIVE_LOG_FOUND
               ? archive_history_open_any(name, set->check, ignored, sizeof ignored)
               : NULL;
}

/* Shard 0 has all the history of the cluster without shards, even after a gap. */
static struct history *join_first(const struct set_place *set, struct history *own)
{
    const struct catalog *catalog = archive_history_catalog(own);
    char *name = memory_copy_string(set->name);
    struct history *plain = open_part(set, name);
    for (size_t i = plain == NULL ? 0 : plain->range_count; i-- > 0;) {
        const struct history_range *range = &plain->ranges[i];
        const struct archive_chain *same = catalog_find_chain(catalog, range->chain);
        if (same != NULL) {
            return join(plain, name, own, range->chain, seam_of(same));
        }
        for (size_t j = 0; j < catalog->chain_count; j++) {
            if (catalog->chains[j].tail.cluster_id == range->cluster_id) {
                return join(plain, name, own, range->chain, UINT64_MAX);
            }
        }
    }
    history_free(plain);
    free(name);
    return own;
}

static struct history *join_shard(const struct set_place *set, size_t shard, struct history *own);

/* Returns the history of a shard that may be the chain's parent, or NULL. */
static struct history *open_candidate(const struct set_place *set, size_t shard, const char *name,
                                      const struct archive_chain *child)
{
    struct history *history = open_part(set, name);
    const struct archive_chain *same =
        history == NULL ? NULL
                        : catalog_find_chain(archive_history_catalog(history), child->tail.chain);
    if (same != NULL && generation_of(same) + 1 == generation_of(child)) {
        return join_shard(set, shard, history);
    }
    history_free(history);
    return NULL;
}

/* A parent has a lower number than its child, which bounds the recursion. The last candidate is
 * the cluster without shards, because shard 0 may not have continued its chain. */
static struct history *join_child(const struct set_place *set, size_t shard, struct history *own,
                                  const struct archive_chain *chain)
{
    for (size_t i = shard + 1; i-- > 0;) {
        char *name =
            i == 0 ? memory_copy_string(set->name) : backup_set_shard_place(set->name, i - 1);
        struct history *earlier =
            i == 0 ? open_part(set, name) : open_candidate(set, i - 1, name, chain);
        if (earlier != NULL && is_parent(earlier, chain)) {
            return join(earlier, name, own, chain->tail.chain, seam_of(chain));
        }
        history_free(earlier);
        free(name);
    }
    return own;
}

/* Takes over the shard's own archive. */
static struct history *join_shard(const struct set_place *set, size_t shard, struct history *own)
{
    if (shard == 0) {
        return join_first(set, own);
    }
    const struct catalog *catalog = archive_history_catalog(own);
    struct history *history = own;
    for (size_t i = catalog->chain_count; i-- > 0 && history == own;) {
        if (generation_of(&catalog->chains[i]) > 0) {
            history = join_child(set, shard, own, &catalog->chains[i]);
        }
    }
    return history;
}

struct history *joined_history_open(const char *word, enum archive_check check, char *error,
                                    size_t error_size)
{
    uint64_t shard = 0;
    const struct set_place set = {backup_set_parse_shard_place(word, &shard), check};
    if (set.name == NULL) {
        return archive_history_open(word, check, error, error_size);
    }
    struct history *own = archive_history_open_any(word, check, error, error_size);
    struct history *history = own == NULL ? NULL : join_shard(&set, shard, own);
    free(set.name);
    if (history == NULL || history->range_count > 0) {
        return history;
    }
    (void)snprintf(error, error_size, "%s", own->error);
    history_free(history);
    return NULL;
}
