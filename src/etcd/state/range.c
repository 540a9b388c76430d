#include "etcd/state/range.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/state/listing.h"
#include "etcd/state/view.h"

#include <stdlib.h>

/* The revision that a cursor reads. */
struct moment {
    int64_t revision; /* 0: the newest one at the first step */
    int64_t newest;   /* at the first step; 0: there was none yet */
};

/* Begins a step. */
static struct etcd_progress moment_check(struct moment *moment, const struct keyspace *keyspace)
{
    if (moment->newest == 0) {
        moment->newest = keyspace->revision;
        moment->revision = moment->revision == 0 ? keyspace->revision : moment->revision;
    }
    if (moment->revision > keyspace->revision) {
        return (struct etcd_progress){.error = ETCD_ERR_FUTURE_REVISION};
    }
    if (moment->revision < keyspace->compacted) {
        return (struct etcd_progress){.error = ETCD_ERR_COMPACTED};
    }
    return (struct etcd_progress){.revision = moment->newest};
}

/* ---- Range ---- */

struct etcd_range {
    struct range_request request;
    struct moment moment;
    struct listing answer;
    struct listing measure;
    uint8_t bytes[]; /* of the request */
};

struct etcd_range *etcd_range_new(struct slice request)
{
    struct etcd_range *range = memory_new(1, sizeof *range + request.size);
    memcpy(range->bytes, request.data, request.size);
    range->request = range_request_of(slice_of(range->bytes, request.size));
    range->moment.revision = range->request.revision;
    return range;
}

void etcd_range_free(struct etcd_range *range)
{
    if (range != NULL) {
        listing_done(&range->answer);
        listing_done(&range->measure);
        free(range);
    }
}

size_t etcd_range_memory(const struct etcd_range *range)
{
    return range->answer.selection.size + range->measure.selection.size;
}

bool etcd_range_is_plain(const struct etcd_range *range)
{
    const struct range_request *request = &range->request;
    return (request->order == ORDER_NONE || !range_request_sorts(request)) &&
           !range_request_filters(request);
}

/* Without `out`, it is a step of measuring. */
struct etcd_progress etcd_range_step(struct etcd_range *range, const struct map *map,
                                     size_t size_max, struct buf *out)
{
    const struct keyspace keyspace = keyspace_of(map);
    struct listing *listing = out != NULL ? &range->answer : &range->measure;
    struct etcd_progress progress = moment_check(&range->moment, &keyspace);
    if (progress.error != ETCD_OK) {
        return progress;
    }
    if (listing->request == NULL) {
        listing_init(listing, &range->request, range->moment.revision, out != NULL);
    }
    progress.is_done = listing_step(listing, &keyspace, size_max, out);
    progress.size = listing->size;
    progress.work = listing->work;
    return progress;
}

void etcd_range_rewind(struct etcd_range *range)
{
    listing_done(&range->answer);
    range->answer = (struct listing){0};
}

struct etcd_progress etcd_range_measure(struct etcd_range *range, const struct map *map)
{
    return etcd_range_step(range, map, SIZE_MAX, NULL);
}

/* ---- HashKV ---- */

enum {
    HASH_STEP_WORK = 8 * 1024, /* in the units of a view */
    HASH_WORK_OF_CHANGE = 16,
    HASH_BYTES_PER_WORK = 256,
};

/* The fields of a HashKVResponse. */
enum { FIELD_HASH = 2, FIELD_COMPACT_REVISION = 3, FIELD_HASH_REVISION = 4 };

struct etcd_hash {
    struct moment moment;
    int64_t compacted; /* when the present run began; after a Compact it begins again */
    uint64_t hash;
    uint64_t work; /* of this step */
    struct buf last_key;
    bool has_keys; /* All keys are hashed, and the changes follow. */
    int64_t change_revision;
    uint64_t change_sub;
    struct buf encoded;
};

struct etcd_hash *etcd_hash_new(int64_t revision)
{
    struct etcd_hash *hash = memory_new(1, sizeof *hash);
    hash->moment.revision = revision < 0 ? 0 : revision;
    hash->compacted = INT64_MIN;
    return hash;
}

void etcd_hash_free(struct etcd_hash *hash)
{
    if (hash != NULL) {
        buf_done(&hash->last_key);
        buf_done(&hash->encoded);
        free(hash);
    }
}

static void add_encoded(struct etcd_hash *hash)
{
    hash->hash = hash_bytes_seeded(hash->encoded.data, hash->encoded.size, hash->hash);
    hash->work += hash->encoded.size / HASH_BYTES_PER_WORK;
    buf_clear(&hash->encoded);
}

/* This function and the next return true when they have hashed all. */
static bool hash_keys(struct etcd_hash *hash, const struct keyspace *keyspace)
{
    const struct slice zero = slice_of("", 1);
    struct view view;
    struct pair pair;
    view_begin(&view, keyspace, (struct span){zero, zero}, hash->moment.revision,
               buf_slice(&hash->last_key));
    for (enum view_step found; (found = view_next(&view, &pair)) != VIEW_END;) {
        if (found == VIEW_PAIR) {
            pair_put(&pair, 1, &hash->encoded);
            add_encoded(hash);
        }
        if (hash->work + view.work >= HASH_STEP_WORK) {
            buf_set(&hash->last_key, pair.key);
            return false;
        }
    }
    return true;
}

static bool hash_changes(struct etcd_hash *hash, const struct map *map)
{
    struct etcd_changes changes;
    struct etcd_change change;
    etcd_changes_begin(&changes, map, hash->change_revision, hash->change_sub);
    for (; hash->work < HASH_STEP_WORK; hash->work += HASH_WORK_OF_CHANGE) {
        if (!etcd_changes_next(&changes, &change) || change.revision > hash->moment.revision) {
            return true;
        }
        etcd_change_put_event(&changes, &change, false, &hash->encoded);
        add_encoded(hash);
        hash->change_revision = change.revision;
        hash->change_sub = change.sub + 1;
    }
    return false;
}

struct etcd_progress etcd_hash_step(struct etcd_hash *hash, const struct map *map, struct buf *out)
{
    const struct keyspace keyspace = keyspace_of(map);
    struct etcd_progress progress = moment_check(&hash->moment, &keyspace);
    if (progress.error != ETCD_OK) {
        return progress;
    }
    if (hash->compacted != keyspace.compacted) {
        hash->compacted = keyspace.compacted;
        hash->hash = 0;
        buf_clear(&hash->last_key);
        hash->has_keys = false;
        hash->change_revision = keyspace.compacted;
        hash->change_sub = 0;
    }
    hash->work = 0;
    hash->has_keys = hash->has_keys || hash_keys(hash, &keyspace);
    progress.is_done = hash->has_keys && hash_changes(hash, map);
    if (progress.is_done) {
        protobuf_put_number(out, FIELD_HASH, (uint32_t)hash->hash);
        protobuf_put_number(out, FIELD_COMPACT_REVISION, (uint64_t)hash->compacted);
        protobuf_put_number(out, FIELD_HASH_REVISION, (uint64_t)hash->moment.revision);
    }
    return progress;
}
