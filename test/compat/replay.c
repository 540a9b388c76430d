/*
 * Applies the whole log of a data directory to an empty state, as a server without a snapshot does.
 * Prints the state's digest after each entry, and then the commands that do not occur although
 * servers of this feature level log them:
 *
 *     replay DIR NODE LEVEL     INDEX DIGEST
 *                               missing NAME
 *
 * A log means the same to every version: members of different versions apply it side by side.
 */
#include "base/assert.h"
#include "etcd/state/calls.h"
#include "log/storage.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/kv/kv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SEGMENT_SIZE = 4 * 1024 * 1024,
    CACHE_SIZE = 64 * 1024 * 1024, /* all entries of a small log */
    NUMBERS_MAX = 10000,           /* of calls */
};

struct replay {
    bool opened;
    bool closed;
    int err;
};

static void on_opened(void *context, int err, const char *sentence)
{
    struct replay *replay = context;
    replay->opened = true;
    replay->err = err;
    if (err != 0) {
        (void)fprintf(stderr, "replay: %s\n", sentence);
    }
}

static void on_stored(void *context, uint64_t ticket)
{
    (void)context;
    (void)ticket;
}

static void on_failed(void *context, int err, const char *sentence)
{
    struct replay *replay = context;
    replay->err = err;
    (void)fprintf(stderr, "replay: %s\n", sentence);
}

static void on_closed(void *context)
{
    struct replay *replay = context;
    replay->closed = true;
}

static const struct storage_handler handler = {
    .on_opened = on_opened,
    .on_stored = on_stored,
    .on_failed = on_failed,
    .on_closed = on_closed,
};

/* ---- which commands occur ---- */

struct occurrences {
    bool operations[OPERATION_JOIN + 1];
    bool calls[NUMBERS_MAX];
};

static void note(struct occurrences *seen, const struct command *command)
{
    seen->operations[command->operation] = true;
    if (command_is_call(command->operation)) {
        seen->calls[command->number] = true;
    }
}

static void note_all(struct occurrences *seen, struct slice bytes)
{
    struct command command;
    if (bytes.size == 0) {
        return; /* an entry of the leader itself */
    }
    CHECK(command_decode(bytes, &command) == 0);
    note(seen, &command);
    struct command_iterator batch = command_iterator_of_batch(command.commands);
    for (struct command one; command_next(&batch, &one);) {
        note(seen, &one);
    }
}

static void print_missing(const struct occurrences *seen, uint32_t level)
{
    for (enum operation i = 0; i < (enum operation)OPERATIONS; i++) {
        const bool is_logged = i != OPERATION_OUTCOME && i != OPERATION_READ_BATCH;
        if (is_logged && !seen->operations[i]) {
            printf("missing %s\n", operation_name(i));
        }
    }
    const struct command_row *row;
    for (size_t i = 0; (row = call_at(i)) != NULL; i++) {
        const bool is_newer = row->newer.number != 0 && row->newer.level <= level;
        const bool is_logged = (row->traits & READS_INDEX) == 0;
        if (is_logged && row->level <= level &&
            !(row->newest.number != 0 && row->newest.level >= LEVEL_NEWEST &&
              seen->calls[row->newest.number]) &&
            !seen->calls[is_newer ? row->newer.number : row->number]) {
            printf("missing %s\n", row->name);
        }
    }
    for (int64_t number = ETCD_CALL_FIRST; (row = internal_call_row(number)) != NULL; number++) {
        if (row->level <= level && number != ETCD_CALL_TXN_READ && !seen->calls[number]) {
            printf("missing %s\n", row->name);
        }
    }
}

/* ---- the log ---- */

static void apply_log(const struct storage *storage, uint32_t level)
{
    struct occurrences seen = {0};
    struct kv *kv = kv_new(&kv_options_default);
    for (uint64_t index = 1; index <= storage_last_index(storage); index++) {
        struct slice encoded;
        struct entry entry;
        size_t size;
        CHECK(storage_get(storage, index, &encoded) == 0);
        CHECK(entry_decode(encoded, &entry, &size) == 0);
        struct slice command = entry_command(entry.kind, entry.payload);
        struct reply reply;
        note_all(&seen, command);
        kv_apply(kv, index, entry.time_ms, command, &reply);
        printf("%" PRIu64 " %016" PRIx64 "\n", index, kv_digest(kv));
    }
    kv_free(kv);
    print_missing(&seen, level);
}

int main(int argc, char **argv)
{
    struct io *io;
    char reason[256];
    if (argc != 4 || io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &io) != 0) {
        (void)fprintf(stderr, "usage: replay DIR NODE LEVEL\n");
        return 2;
    }
    struct replay replay = {0};
    struct trace trace = {0};
    const struct storage_options options = {
        .path = argv[1],
        .node_id = strtoull(argv[2], NULL, 10),
        .segment_size = SEGMENT_SIZE,
        .cache_size = CACHE_SIZE,
        .trace = &trace,
        .handler = &handler,
        .context = &replay,
    };
    struct storage *storage = storage_open(io, &options);
    while (!replay.opened) {
        CHECK(io_run(io, UINT64_MAX) == 0);
    }
    if (replay.err == 0) {
        apply_log(storage, (uint32_t)strtoul(argv[3], NULL, 10));
    }
    storage_close(storage);
    while (!replay.closed) {
        CHECK(io_run(io, UINT64_MAX) == 0);
    }
    io_free(io);
    return replay.err == 0 ? 0 : 1;
}
