#include "sim/shards/migration/mock_source.h"

#include "store/records/follow.h"

#include <stdio.h>

enum {
    PAUSE_US_MAX = 30 * 1000,
    FLUSH_ONE_IN = 300, /* of the source's steps */
    SPLIT_ONE_IN = 250,
    DELETE_PERCENT = 10,
    COMMANDS_MAX = 3, /* of a transaction */
    RANGES = 32,      /* of the slots, if they are not divided evenly */
};

/* A child has a higher number than its parent, so a key's writes are sorted by both fields. */
struct mock_write {
    unsigned shard;
    uint64_t offset; /* at which its transaction begins */
    uint64_t number; /* 0: The write deletes the key. */
};

void mock_key_read(const struct mock_key *key, unsigned shard, uint64_t offset, struct buf *value)
{
    const struct mock_write *writes = (const void *)key->writes.data;
    size_t first = 0;
    size_t end = 0;
    for (;
         end < key->writes.size / sizeof *writes &&
         (writes[end].shard < shard || (writes[end].shard == shard && writes[end].offset < offset));
         end++) {
        first = writes[end].number == 0 ? end + 1 : first;
    }
    buf_clear(value);
    for (size_t i = first; i < end; i++) {
        buf_print(value, "%" PRIu64 ",", writes[i].number);
    }
}

/* ---- writes ---- */

static void record(struct mock_source *source, struct mock_key *key, uint64_t offset,
                   uint64_t number)
{
    const struct mock_write write = {mock_source_owner(source, key), offset, number};
    buf_append(&key->writes, &write, sizeof write);
    source->revision++;
}

/* Returns a key of the same shard. */
static struct mock_key *draw_neighbor(struct mock_source *source, const struct mock_key *key)
{
    size_t index = sharded_draw(source->run, 0, MOCK_KEYS - 1);
    while (mock_source_owner(source, &source->keys[index]) != mock_source_owner(source, key)) {
        index = (index + 1) % MOCK_KEYS;
    }
    return &source->keys[index];
}

/* The keys of a transaction, and those of a DEL, may belong to several shards of the cluster. */
static void write_near(struct mock_source *source, struct mock_key *key)
{
    struct buf *stream = &source->streams[mock_source_owner(source, key)].bytes;
    const uint64_t offset = stream->size;
    const uint64_t count = sharded_draw(source->run, 1, COMMANDS_MAX);
    if (count > 1) {
        request_put(stream, WORDS("MULTI"));
    }
    for (uint64_t i = 0; i < count; i++) {
        struct mock_key *other = draw_neighbor(source, key);
        if (sharded_chance(source->run, DELETE_PERCENT)) {
            request_put(stream, WORDS("DEL", key->name, other->name));
            record(source, key, offset, 0);
            record(source, other, offset, 0);
        } else {
            char text[24];
            (void)snprintf(text, sizeof text, "%" PRIu64 ",", ++source->append_count);
            request_put(stream, WORDS("APPEND", key->name, text));
            record(source, key, offset, source->append_count);
        }
        key = other;
    }
    if (count > 1) {
        request_put(stream, WORDS("EXEC"));
    }
}

static void flush(struct mock_source *source, unsigned shard)
{
    struct buf *stream = &source->streams[shard].bytes;
    SIMULATION_TRACE(&source->run->simulation, "source", "shard %u is flushed at offset %zu", shard,
                     stream->size);
    for (struct mock_key *key = source->keys; key < source->keys + MOCK_KEYS; key++) {
        if (mock_source_owner(source, key) == shard) {
            record(source, key, stream->size, 0);
        }
    }
    request_put(stream, WORDS("FLUSHALL"));
}

/* ---- shards ---- */

static unsigned add_shard(struct mock_source *source)
{
    const unsigned shard = (unsigned)source->directory.count++;
    (void)snprintf(source->streams[shard].id, sizeof source->streams[shard].id, "%040x", shard + 1);
    return shard;
}

/* Moves the upper half of the parent's slots, as most splits of the cluster do. */
static void split(struct mock_source *source, unsigned parent)
{
    struct shard_directory *directory = &source->directory;
    struct buf *stream = &source->streams[parent].bytes;
    const unsigned child = add_shard(source);
    size_t left = shard_directory_count_slots(directory, parent) / 2;
    for (unsigned slot = SLOTS - 1; left > 0; slot--) {
        if (directory->owners[slot] == parent) {
            directory->owners[slot] = (uint8_t)child;
            left--;
        }
    }
    directory->rows[child] = (struct shard_row){.has_parent = true, .parent = parent};
    char text[80];
    (void)snprintf(text, sizeof text, LINK_SPLIT_NAME " %u %s", child, source->streams[child].id);
    request_put(stream, WORDS("PING", text));
    source->streams[child].announced_offset = stream->size;
    SIMULATION_TRACE(&source->run->simulation, "source", "shard %u is split from %u at offset %zu",
                     child, parent, stream->size);
}

static void on_next(struct sim_event *event)
{
    struct mock_source *source = CONTAINER_OF(event, struct mock_source, next);
    struct sharded *run = source->run;
    sim_world_schedule_in(run->simulation.world, event, sharded_draw(run, 1, PAUSE_US_MAX));
    if (source->is_fenced) {
        return;
    }
    struct mock_key *key = &source->keys[sharded_draw(run, 0, MOCK_KEYS - 1)];
    if (!run->simulation.healed && sharded_draw(run, 1, FLUSH_ONE_IN) == 1) {
        flush(source, mock_source_owner(source, key));
    } else if (!run->simulation.healed && source->directory.count < SIMULATED_SHARDS_MAX &&
               sharded_draw(run, 1, SPLIT_ONE_IN) == 1) {
        split(source, mock_source_owner(source, key));
    } else {
        write_near(source, key);
    }
}

/* ---- creation and end ---- */

/* With even shares, a link may have all slots of one of the cluster's shards. */
static void draw_shards(struct mock_source *source)
{
    struct sharded *run = source->run;
    const unsigned count =
        sharded_chance(run, 50) ? 1 : (unsigned)sharded_draw(run, 2, SIMULATED_SHARDS_MAX);
    const bool is_even = sharded_chance(run, 50);
    while (source->directory.count < count) {
        (void)add_shard(source);
    }
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        source->directory.owners[slot] =
            (uint8_t)(is_even ? slot * count / SLOTS : slot / (SLOTS / RANGES) % count);
    }
}

void mock_source_init(struct mock_source *source, struct sharded *run)
{
    source->run = run;
    draw_shards(source);
    for (unsigned i = 0; i < MOCK_KEYS; i++) {
        struct mock_key *key = &source->keys[i];
        (void)snprintf(key->name, sizeof key->name, "{%u}migrated%u",
                       (unsigned)sharded_draw(run, 0, 999999), i);
        key->slot = keys_slot(slice_of_string(key->name));
    }
    /* A source that has taken over from a site with a fast clock is ahead of the cluster time. */
    source->revision = sharded_chance(run, 50) ? 0 : 2 * sim_world_wall_us(run->simulation.world);
    source->next.run = on_next;
    sim_world_schedule(run->simulation.world, &source->next, 0);
}

void mock_source_done(struct mock_source *source)
{
    for (size_t i = 0; i < MOCK_KEYS; i++) {
        buf_done(&source->keys[i].writes);
    }
    for (size_t i = 0; i < SIMULATED_SHARDS_MAX; i++) {
        buf_done(&source->streams[i].bytes);
    }
}
