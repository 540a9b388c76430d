/* The steps of a run: each form in which commands reach the state machine, and what else happens.
 */
#include "state.h"

#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/operations.h"
#include "wire/peer_frames/peer.h"

#include <stdio.h>

/* ---- requests ---- */

static void add_requests(struct run *run, struct batch *batch, enum origin origin)
{
    struct generator *generator = &run->generator;
    const size_t most = generate_one_in(generator, 8) ? 2 * BATCH_COUNT_MAX : 6;
    for (size_t left = 1 + generate_below(generator, most); left > 0; left--) {
        batch_add_request(run, batch, run->leader, origin);
    }
}

static void step_request(struct run *run)
{
    struct batch batch = {0};
    batch_add_request(run, &batch, run->leader, FROM_CLIENT);
    submit_and_render(run, &batch, batch_unwrap(&batch));
}

static void step_pipeline(struct run *run)
{
    struct batch batch = {0};
    add_requests(run, &batch, FROM_CLIENT);
    submit_and_render(run, &batch, batch_command(&batch, OPTION_PARTLY));
}

static void step_transaction(struct run *run)
{
    struct generator *generator = &run->generator;
    struct batch batch = {0};
    if (generate_one_in(generator, 4)) {
        struct buf key = {0};
        generate_key(generator, NULL, &key);
        const struct command guard = {.operation = OPERATION_GUARD,
                                      .key = buf_slice(&key),
                                      .options = OPTION_PRESENT,
                                      .number = 1 + (int64_t)generate_below(generator, 8)};
        batch_add_command(&batch, &guard);
        buf_done(&key);
    }
    add_requests(run, &batch, FROM_CLIENT);
    const bool may_lend = batch.writes && generate_one_in(generator, 2);
    submit_and_render(run, &batch, batch_command(&batch, may_lend ? OPTION_LARGE : 0));
}

static void step_operation(struct run *run)
{
    struct operation_strings strings = {0};
    const struct command command = generate_operation(run, &strings);
    if (command.operation != OPERATION_CLEAR || generate_one_in(&run->generator, 8)) {
        (void)submit(run, &command);
    }
    operation_strings_done(&strings);
}

/* Random requests rarely leave a consumer group with pending entries, some of them deleted. */
static void step_consumer_group(struct run *run)
{
    static const char *const lines[][2] = {
        {"xgroup|create", "key group $ MKSTREAM"},
        {"xadd", "key id field value"},
        {"xadd", "key id field value"},
        {"xadd", "key id field value"},
        {"xadd", "key id field value"},
        {"xreadgroup", "GROUP {group consumer} STREAMS {key id}"},
        {"xdel", "key id"},
    };
    if (strcmp(run->generator.focus, "stream") != 0 && !generate_one_in(&run->generator, 8)) {
        return;
    }
    run->generator.key_number = 1 + generate_below(&run->generator, 2);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        const struct command_row *row = command_row_named(slice_of_string(lines[i][0]));
        struct batch batch = {0};
        batch_add_row(run, &batch, row, lines[i][1]);
        submit_and_render(run, &batch, batch_unwrap(&batch));
    }
    run->generator.key_number = 0;
}

/* ---- sessions and series ---- */

static void write_in_session(struct run *run, struct command command)
{
    command.session = run->session;
    command.sequence = ++run->sequence;
    command.acknowledged = generate_one_in(&run->generator, 4) ? run->sequence - 1 : 0;
    if (!operation_is_write(command.operation) || command_check(&command) != 0) {
        return;
    }
    const struct reply first = apply(run, &command);
    const uint64_t digest = map_digest(kv_map(run->leader));
    if (first.status == KV_ERR_SESSION_UNKNOWN) {
        run->session = 0;
    } else if (first.status != KV_ERR_BUSY && kv_next_expiry(run->leader) > run->time_ms) {
        const struct reply again = apply(run, &command);
        CHECK(map_digest(kv_map(run->leader)) == digest);
        if (again.status == first.status) {
            CHECK(again.revision == first.revision);
            run_reached(run, EVENT_RETRIED);
        }
    }
}

static void step_session(struct run *run)
{
    struct generator *generator = &run->generator;
    if (run->session == 0) {
        run->session = apply(run, &(struct command){.operation = OPERATION_OPEN_SESSION}).revision;
        run->sequence = 0;
    }
    struct command own = {.session = run->session, .sequence = run->sequence + 1};
    struct batch batch = {0};
    if (generate_one_in(generator, 3)) {
        add_requests(run, &batch, FROM_CLIENT);
    } else {
        batch_add_request(run, &batch, run->leader, FROM_CLIENT);
    }
    write_in_session(run, batch_unwrap(&batch));
    batch_done(&batch);
    own.operation = generate_one_in(generator, 8) ? OPERATION_CLOSE_SESSION : OPERATION_OUTCOME;
    (void)submit(run, &own);
}

/* A series that may be too long, lack its beginning, or be abandoned. */
static void step_series(struct run *run)
{
    struct generator *generator = &run->generator;
    const size_t count = 2 + generate_below(generator, SERIES_COUNT_MAX);
    for (size_t i = 0; i < count && !generate_one_in(generator, 16); i++) {
        struct batch batch = {.writes = true};
        add_requests(run, &batch, FROM_CLIENT_WITHOUT_UPLOADS);
        const struct command command = batch_command(
            &batch, (i > 0 ? OPTION_CONTINUES : 0) | (i + 1 < count ? OPTION_CONTINUED : 0));
        if (command_check_logged(&command) == 0 &&
            command.commands.size <= COMMAND_SIZE_MAX - BATCH_HEADER_MAX) {
            (void)apply_effects(run, &command);
        }
        batch_done(&batch);
    }
    (void)apply_bytes(run, slice_of(NULL, 0));
}

/* An entry that no server would log: applying it must still be safe. */
static void step_garbage(struct run *run)
{
    struct generator *generator = &run->generator;
    struct batch batch = {.writes = true};
    struct buf entry = {0};
    batch_add_request(run, &batch, run->leader, FROM_CLIENT_WITHOUT_UPLOADS);
    const struct command command = batch_unwrap(&batch);
    command_encode(&command, &entry);
    if (entry.size <= COMMAND_SIZE_MAX) {
        const size_t at = generate_below(generator, entry.size < 64 ? entry.size : 64);
        entry.data[at] ^= (uint8_t)(1 << generate_below(generator, 8));
        (void)apply_bytes(run, buf_slice(&entry));
    }
    buf_done(&entry);
    batch_done(&batch);
}

/* ---- other events ---- */

static void step_time(struct run *run)
{
    run->time_ms +=
        generate_below(&run->generator, generate_one_in(&run->generator, 4) ? 99000 : 3000);
}

static void step_restart(struct run *run)
{
    if (run->snapshot == NULL) {
        step_snapshot(run);
    }
    step_snapshot(run);
}

static void step_focus(struct run *run)
{
    generate_focus(&run->generator);
}

static void step_level(struct run *run)
{
    const uint64_t least = generate_one_in(&run->generator, 4) ? LEVEL_FIRST : LEVEL_NEWEST - 1;
    run->level = (uint32_t)prng_between(&run->random, least, LEVEL_NEWEST);
}

/* ---- a run ---- */

static const struct step {
    const char *name;
    size_t weight;
    void (*execute)(struct run *run);
} steps[] = {
    {"request", 100, step_request},  {"squeezed", 70, step_squeezed},
    {"streamed", 25, step_streamed}, {"consumer group", 8, step_consumer_group},
    {"pipeline", 10, step_pipeline}, {"transaction", 12, step_transaction},
    {"script", 8, step_script},      {"operation", 14, step_operation},
    {"session", 8, step_session},    {"series", 1, step_series},
    {"etcd", 10, step_etcd},         {"garbage", 4, step_garbage},
    {"time", 3, step_time},          {"snapshot", 2, step_snapshot},
    {"restart", 2, step_restart},    {"pack", 1, step_pack},
    {"focus", 1, step_focus},        {"level", 2, step_level},
    {"document", 5, step_document},  {"search", 4, step_search},
};

static const struct step *choose_step(struct run *run)
{
    size_t sum = 0;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        sum += steps[i].weight;
    }
    const struct step *step = steps;
    for (size_t left = generate_below(&run->generator, sum); left >= step->weight; step++) {
        left -= step->weight;
    }
    return step;
}

void run_steps(struct slice seeds, struct observer *observer, bool traces)
{
    struct run run = {
        .generator = {.random = &run.random},
        .observer = observer,
        .traces = traces,
        .time_ms = UINT64_C(1800000000000),
        .level = LEVEL_NEWEST,
    };
    struct reader reader = reader_of(seeds);
    prng_init(&run.random, reader_u64(&reader));
    step_focus(&run);
    step_level(&run);
    replicas_init(&run);
    while (reader.left >= sizeof(uint64_t)) {
        prng_init(&run.random, reader_u64(&reader));
        run.time_ms += generate_below(&run.generator, 3);
        run.generator.now_ms = run.time_ms;
        const struct step *step = choose_step(&run);
        if (traces) {
            printf("# ---- %s, level %u\n", step->name, run.level);
        }
        step->execute(&run);
    }
    replicas_done(&run);
    buf_done(&run.generator.dump);
}
