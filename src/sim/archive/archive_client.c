/*
 * The client library's archiver calls block, so each round runs on a fiber. After each turn of its
 * event loop, the client checks for an interrupt through a callback. That callback suspends the
 * fiber until the host's next turn.
 */
#include "sim/archive/archive_client.h"

#include "base/assert.h"
#include "base/memory.h"
#include "client/client.h"
#include "client/log.h"
#include "io/fiber.h"
#include "kvapp/err.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "store/kv/kv.h"
#include "tools/history/archive_object.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- an archive in memory ---- */

/*
 * An in-memory archive: log objects in the production format, and the chunks of base snapshots. It
 * acts as a history source, with one range for each chain that has a base snapshot.
 */

struct stored_object {
    struct archive_reader reader;
    struct buf bytes;
};

struct stored_base {
    uint64_t chain;
    struct history_point at;
    uint64_t term;
    uint64_t digest;
    struct buf membership;
    struct buf chunks;
};

struct memory_archive {
    struct history history;
    struct stored_object *objects; /* ordered by chain, then by index */
    size_t object_count;
    size_t object_capacity;
    struct stored_base *bases; /* The name of a base is its position here. */
    size_t base_count;
    size_t base_capacity;
};

static struct memory_archive *archive_of(struct history *history)
{
    return CONTAINER_OF(history, struct memory_archive, history);
}

/* ---- the source ---- */

static bool read_bytes(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at)
{
    const struct buf *bytes = &CONTAINER_OF(reader, struct stored_object, reader)->bytes;
    if (offset + size > bytes->size) {
        return false;
    }
    memcpy(at, bytes->data + offset, size);
    return true;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct memory_archive *archive = archive_of(history);
    int err = 0;
    for (size_t i = 0; i < archive->object_count && err == 0; i++) {
        struct archive_reader *reader = &archive->objects[i].reader;
        if (reader->header.chain == range->chain && reader->header.last.index >= from) {
            err = archive_reader_visit(reader, from, visitor);
        }
    }
    return err == 0 || err == KV_ERR_STOPPED ||
           history_fail(history, "an object cannot be read: %s", kvapp_err_name(err));
}

static bool load_base(struct history *history, const struct history_base *base,
                      struct history_state *ret_state)
{
    const struct stored_base *stored = &archive_of(history)->bases[strtoul(base->name, NULL, 10)];
    struct kv_load *load = kv_load_begin(&kv_options_default);
    if (kv_load_chunk(load, buf_slice(&stored->chunks)) != 0 ||
        kv_load_end(load, stored->at.index, stored->digest, &ret_state->kv) != 0) {
        kv_load_free(load);
        return history_fail(history, "the base at %" PRIu64 " cannot be loaded", stored->at.index);
    }
    ret_state->term = stored->term;
    buf_append_slice(&ret_state->membership, buf_slice(&stored->membership));
    return true;
}

static void free_archive(struct history *history)
{
    struct memory_archive *archive = archive_of(history);
    for (size_t i = 0; i < archive->object_count; i++) {
        buf_done(&archive->objects[i].bytes);
    }
    for (size_t i = 0; i < archive->base_count; i++) {
        buf_done(&archive->bases[i].membership);
        buf_done(&archive->bases[i].chunks);
    }
    free(archive->objects);
    free(archive->bases);
    free(archive);
}

/* Adds the range of the chain that ends with this object, if it reaches a base. */
static void add_range(struct memory_archive *archive, const struct archive_header *tail)
{
    struct history *history = &archive->history;
    const size_t count = history->base_count;
    for (size_t i = 0; i < archive->base_count; i++) {
        const struct stored_base *base = &archive->bases[i];
        if (base->chain != tail->chain || base->at.index > tail->last.index) {
            continue;
        }
        if (history->base_count == count) {
            const struct history_range range = archive_header_range(tail);
            history_add_range(history, &range);
        }
        char name[HISTORY_NAME_SIZE];
        (void)snprintf(name, sizeof name, "%zu", i);
        history_add_base(history, base->at, name);
    }
}

/* Returns the archive's history, which lists its ranges and bases and may be empty. Call this once,
 * after the last addition. The archive owns the history. */
static struct history *memory_archive_open(struct memory_archive *archive)
{
    for (size_t i = 0; i < archive->object_count; i++) {
        const struct archive_header *header = &archive->objects[i].reader.header;
        if (i + 1 == archive->object_count ||
            archive->objects[i + 1].reader.header.chain != header->chain) {
            add_range(archive, header);
        }
    }
    return &archive->history;
}

/* ---- storing ---- */

static struct memory_archive *memory_archive_new(void)
{
    static const struct history_source source = {
        .load = load_base, .read = read_entries, .free = free_archive};
    struct memory_archive *archive = memory_new(1, sizeof *archive);
    archive->history.source = &source;
    archive->history.name = "the archive";
    return archive;
}

static void memory_archive_free(struct memory_archive *archive)
{
    history_free(&archive->history);
}

/* Stores the writer's object, whose mark is filled in. Only the newest chain may be extended. */
static void memory_archive_add_object(struct memory_archive *archive,
                                      const struct archive_writer *writer)
{
    struct stored_object object = {.reader.read = read_bytes};
    archive_header_encode(&writer->header, &object.bytes);
    buf_append_slice(&object.bytes, buf_slice(&writer->out));
    CHECK(archive_header_decode(buf_slice(&object.bytes), &object.reader.header) == 0);
    archive->objects = memory_make_room(archive->objects, archive->object_count,
                                        &archive->object_capacity, sizeof object);
    archive->objects[archive->object_count++] = object;
}

/* Stores a snapshot of the state as a base of the newest chain, which may have no object yet. */
static void memory_archive_add_base(struct memory_archive *archive, uint64_t chain,
                                    const struct history_state *state)
{
    struct stored_base base = {
        .chain = chain,
        .at = {kv_applied_index(state->kv), kv_time_ms(state->kv)},
        .term = state->term,
        .digest = kv_digest(state->kv),
    };
    buf_append_slice(&base.membership, buf_slice(&state->membership));
    struct kv_snapshot *snapshot = kv_freeze(state->kv);
    while (kv_snapshot_next(snapshot, &base.chunks)) {
    }
    CHECK(kv_snapshot_free_step(snapshot, SIZE_MAX));
    archive->bases =
        memory_make_room(archive->bases, archive->base_count, &archive->base_capacity, sizeof base);
    archive->bases[archive->base_count++] = base;
}

/* ---- the archiver ---- */

enum {
    /* The runs with seed % SEEDS_PERIOD < SEEDS_ARCHIVED have an archiver. No kind of client has a
     * multiple of this period, so the archiver meets them all. */
    SEEDS_PERIOD = 5,
    SEEDS_ARCHIVED = 3,
    PAUSE_US_MAX = 5 * SECOND_US,
    AWAY_US_MAX = 20 * SECOND_US,
    AWAY_PERCENT = 5,
    BASE_PERCENT = 25,
    TIMEOUT_MS_MIN = 300,
    TIMEOUT_MS_MAX = 3000,
    LAST_TIMEOUT_MS = 30 * 1000,
    SMALL_RETENTION_PERCENT = 30,
    SMALL_RETENTION_MAX = 64 * 1024,
    STEP_US = 20 * 1000,
};

struct archive_client {
    struct simulation *simulation;
    struct prng chance;
    /* It has no client after an error: the next one gets the present members. */
    struct client_process process;
    const char *user; /* of `client`; NULL: it has no login */
    uint32_t timeout_ms;
    struct sim_event next_round;
    struct fiber *fiber;
    bool is_in_round;
    bool is_interrupted;
    int status; /* of the last round */

    struct memory_archive *archive;
    struct log_fetch fetch;
    struct archive_writer writer;
    struct archive_header tail; /* chain 0: the next round begins one */
    uint64_t chain_count;
    struct history_point start; /* the chain's first base; index 0: there is none */
};

/* ---- a round ---- */

/* The reference has applied every entry that a server has, so it is not before the chain. */
static void take_base(struct archive_client *archiver)
{
    const struct reference_log *log = archiver->simulation->reference_log;
    const uint64_t index = kv_applied_index(log->reference);
    if (kv_is_in_series(log->reference)) {
        return;
    }
    struct history_state state = {.kv = log->reference, .term = log->committed[index].record->term};
    buf_append_slice(&state.membership, reference_log_membership_at(log, index));
    memory_archive_add_base(archiver->archive, archiver->tail.chain, &state);
    buf_done(&state.membership);
    if (archiver->start.index == 0) {
        archiver->start = (struct history_point){index, kv_time_ms(log->reference)};
    }
}

/* Returns false after reporting a mark that is not a whole state of the cluster. */
static bool check_mark(struct archive_client *archiver)
{
    const struct reference_log *log = archiver->simulation->reference_log;
    const struct log_mark *mark = &archiver->fetch.mark;
    if (mark->index == 0 || mark->index > kv_applied_index(log->reference) ||
        log->committed[mark->index].is_in_series ||
        log->committed[mark->index].digest != mark->digest) {
        simulation_fail(archiver->simulation, "archive",
                        "the mark at %" PRIu64 " is not a consistent state of the cluster",
                        mark->index);
    }
    return !simulation_failed(archiver->simulation);
}

static int begin_chain(struct archive_client *archiver)
{
    const int err = client_log_mark(archiver->process.client, &archiver->fetch);
    if (err == 0 && check_mark(archiver)) {
        archive_header_begin(&archiver->tail, &archiver->fetch.mark);
        archiver->tail.chain = ++archiver->chain_count;
        archiver->start = (struct history_point){0};
    }
    return err;
}

static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *)
{
    archive_writer_add(&CONTAINER_OF(fetch, struct archive_client, fetch)->writer, entries);
    return true;
}

static void store_object(struct archive_client *archiver)
{
    struct archive_header *header = &archiver->writer.header;
    /* The simulated operator never voids an entry that a server has applied. */
    if (archive_header_voids(header, header->after.index)) {
        simulation_fail(archiver->simulation, "archive",
                        "entry %" PRIu64 " is voided after the mark at %" PRIu64,
                        header->voided_index, header->after.index);
    }
    archive_header_set_mark(header, &archiver->fetch.mark);
    memory_archive_add_object(archiver->archive, &archiver->writer);
    archiver->tail = *header;
}

static int extend_chain(struct archive_client *archiver)
{
    struct log_fetch *fetch = &archiver->fetch;
    archive_writer_init(&archiver->writer, &archiver->tail);
    fetch->after = archive_header_cursor(&archiver->tail);
    const int err = client_log_fetch(archiver->process.client, fetch);
    if (err == 0 && check_mark(archiver) && fetch->after.index > archiver->tail.last.index) {
        store_object(archiver);
    }
    archive_writer_done(&archiver->writer);
    if (err == KV_ERR_MISMATCH) {
        simulation_fail(archiver->simulation, "archive", "%s",
                        kvapp_client_error(archiver->process.client));
    }
    if (err != KV_ERR_NOT_FOUND ||
        (fetch->unreached_count > 0 && prng_chance(&archiver->chance, 1, 2))) {
        return err;
    }
    simulation_reached(archiver->simulation, REACHED_ARCHIVE_GAP);
    archiver->tail.chain = 0;
    return begin_chain(archiver);
}

static void log_note(struct archive_client *archiver)
{
    const struct archive_note note =
        archive_header_note(&archiver->tail, archiver->start, PAUSE_US_MAX / 1000);
    if (client_note_archive(archiver->process.client, archiver->fetch.place, &note) == 0) {
        simulation_reached(archiver->simulation, REACHED_ARCHIVE_NOTED);
    }
}

static void run_round(void *context)
{
    struct archive_client *archiver = context;
    struct simulation *simulation = archiver->simulation;
    archiver->status = archiver->tail.chain == 0 ? begin_chain(archiver) : extend_chain(archiver);
    SIMULATION_TRACE(simulation, "archiver", "chain %" PRIu64 " is at %" PRIu64 ": %s",
                     archiver->tail.chain, archiver->tail.last.index,
                     kvapp_err_name(archiver->status));
    if (archiver->status != 0 || simulation_failed(simulation) || simulation->healed) {
        return;
    }
    if (archiver->start.index == 0 || prng_chance(&archiver->chance, BASE_PERCENT, 100)) {
        take_base(archiver);
    }
    log_note(archiver);
}

/* ---- turns ---- */

static void drop_client(struct archive_client *archiver)
{
    kvapp_client_free(archiver->process.client);
    archiver->process.client = NULL;
}

static void plan_round(struct archive_client *archiver)
{
    const bool is_away = prng_chance(&archiver->chance, AWAY_PERCENT, 100);
    sim_world_schedule_in(archiver->simulation->world, &archiver->next_round,
                          prng_between(&archiver->chance, 1, is_away ? AWAY_US_MAX : PAUSE_US_MAX));
}

static bool await_turn(void *context)
{
    struct archive_client *archiver = context;
    if (!archiver->is_interrupted) {
        fiber_pause(archiver->fiber);
    }
    return archiver->is_interrupted;
}

static void after_turn(struct archive_client *archiver, bool has_round_ended)
{
    if (has_round_ended) {
        archiver->is_in_round = false;
        plan_round(archiver);
    }
    if (has_round_ended && archiver->status != 0) {
        drop_client(archiver);
    } else if (archiver->process.client != NULL &&
               !list_empty(&archiver->process.client->loop->marked)) {
        sim_host_wake(archiver->process.host);
    }
}

static void begin_round(struct archive_client *archiver)
{
    const char *user = archiver->simulation->workload->administrator;
    if (user != archiver->user) {
        archiver->user = user;
        drop_client(archiver);
    }
    if (archiver->process.client == NULL) {
        char members[QUORUMS_LIST_SIZE];
        const struct kvapp_client_options options = {
            .cluster = quorums_member_list(archiver->simulation->cluster, members),
            .timeout_ms = archiver->timeout_ms,
            .no_session = true,
            .user = user,
            .password = user,
        };
        CHECK(client_new_on(archiver->process.io, &options, &archiver->process.client) == 0);
        kvapp_client_interrupt_when(archiver->process.client, await_turn, archiver);
    }
    archiver->is_in_round = true;
    after_turn(archiver, fiber_start(archiver->fiber, run_round, archiver));
}

/* The cluster must become idle after the last fault, so the rounds end then. */
static void on_next_round(struct sim_event *event)
{
    struct archive_client *archiver = CONTAINER_OF(event, struct archive_client, next_round);
    if (!archiver->simulation->healed) {
        (void)io_run(archiver->process.io, 0); /* updates the process's time */
        begin_round(archiver);
    }
}

bool archive_client_turn(struct archive_client *archiver, const struct sim_host *host)
{
    if (archiver == NULL || host != archiver->process.host) {
        return false;
    }
    if (archiver->is_in_round) {
        after_turn(archiver, fiber_resume(archiver->fiber));
    } else if (archiver->process.client != NULL) {
        client_process_turn(&archiver->process);
    } else {
        (void)io_run(archiver->process.io, 0);
    }
    return true;
}

static void interrupt(struct archive_client *archiver)
{
    archiver->is_interrupted = true;
    CHECK(!archiver->is_in_round || fiber_resume(archiver->fiber));
    archiver->is_interrupted = archiver->is_in_round = false;
    drop_client(archiver);
}

/* ---- start and end ---- */

static void run_last_round(struct archive_client *archiver)
{
    struct simulation *simulation = archiver->simulation;
    archiver->timeout_ms = LAST_TIMEOUT_MS;
    (void)io_run(archiver->process.io, 0);
    begin_round(archiver);
    while (archiver->is_in_round && !simulation_failed(simulation)) {
        simulation_advance_by(simulation, STEP_US);
    }
    if (archiver->status != 0 && archiver->status != KV_ERR_NOT_FOUND) {
        simulation_fail(simulation, "liveness", "the archiver gets %s after the last fault",
                        kvapp_err_name(archiver->status));
    }
}

void archive_client_check(struct archive_client *archiver, bool has_recovered)
{
    if (archiver == NULL) {
        return;
    }
    interrupt(archiver);
    if (has_recovered) {
        run_last_round(archiver);
    }
    rewind_check(archiver->simulation, memory_archive_open(archiver->archive), &archiver->chance);
}

struct archive_client *archive_client_new(struct simulation *simulation)
{
    const struct simulation_options *options = simulation->options;
    if (options->calm || options->has_pressure || options->seed % SEEDS_PERIOD >= SEEDS_ARCHIVED) {
        return NULL;
    }
    struct archive_client *archiver = arena_new(&simulation->arena, 1, sizeof *archiver);
    archiver->simulation = simulation;
    prng_init(&archiver->chance, options->seed ^ UINT64_C(0x61726368697665));
    archiver->process.host = sim_host_new(simulation->world, "10.0.26.1");
    sim_host_boot(archiver->process.host, &archiver->process.io);
    archiver->timeout_ms =
        (uint32_t)prng_between(&archiver->chance, TIMEOUT_MS_MIN, TIMEOUT_MS_MAX);
    archiver->next_round.run = on_next_round;
    archiver->fiber = fiber_new();
    archiver->archive = memory_archive_new();
    archiver->fetch = (struct log_fetch){.place = "memory", .on_entries = on_entries};
    if (prng_chance(&archiver->chance, SMALL_RETENTION_PERCENT, 100)) {
        simulation->cluster->archive_retention =
            prng_between(&archiver->chance, 1, SMALL_RETENTION_MAX);
    }
    plan_round(archiver);
    return archiver;
}

struct sim_host *archive_client_host(const struct archive_client *archiver)
{
    return archiver->process.host;
}

void archive_client_free(struct archive_client *archiver)
{
    if (archiver == NULL) {
        return;
    }
    sim_host_crash(archiver->process.host, SIM_CRASH_KILL);
    interrupt(archiver);
    io_free(archiver->process.io);
    fiber_free(archiver->fiber);
    memory_archive_free(archiver->archive);
}
