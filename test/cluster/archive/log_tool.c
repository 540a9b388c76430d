/*
 * Runs the calls of client/log.h for tests, and prints the result as one line of JSON.
 *
 *     log_tool CLUSTER fetch CLUSTER_ID INDEX TERM CHECKSUM [SERVER]
 *     log_tool CLUSTER note PLACE CHAIN POSITION
 *
 * A fetch from the beginning replays the entries, and also prints the digest of that state. With
 * LOG_TOOL_PAUSE, it prints an empty line after the first chunk and waits for input.
 */
#include "client/log.h"
#include "log/entry.h"
#include "store/kv/kv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct run {
    struct log_fetch fetch;
    struct kv *kv; /* NULL: the entries are not replayed */
    uint64_t chunks;
    uint64_t largest;
};

static uint64_t number_of(const char *text)
{
    return strtoull(text, NULL, 10);
}

static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *last)
{
    struct run *run = CONTAINER_OF(fetch, struct run, fetch);
    uint64_t index = fetch->after.index;
    for (size_t used = 0, size = 0; used < entries.size; used += size) {
        struct entry entry;
        struct reply reply;
        CHECK(entry_decode(slice_of(entries.data + used, entries.size - used), &entry, &size) == 0);
        index++;
        CHECK(entry.index == index);
        if (run->kv != NULL) {
            kv_apply(run->kv, index, entry.time_ms, entry_command(entry.kind, entry.payload),
                     &reply);
        }
    }
    CHECK(index == last->index);
    run->largest = entries.size > run->largest ? entries.size : run->largest;
    if (run->chunks++ == 0 && getenv("LOG_TOOL_PAUSE") != NULL) {
        (void)puts("");
        (void)fflush(stdout);
        return getchar() == '\n';
    }
    return true;
}

static int fetch(struct kvapp_client *client, char **words)
{
    struct run run = {.fetch = {.on_entries = on_entries,
                                .after = {number_of(words[0]), number_of(words[1]),
                                          number_of(words[2]), number_of(words[3])}}};
    const struct log_fetch *fetch = &run.fetch;
    (void)snprintf(run.fetch.server, sizeof run.fetch.server, "%s",
                   words[4] == NULL ? "" : words[4]);
    run.kv = fetch->after.index == 0 ? kv_new(&kv_options_default) : NULL;
    const int err = client_log_fetch(client, &run.fetch);
    printf("{\"after\": [%" PRIu64 ", %" PRIu64 ", %" PRIu64 ", %" PRIu64 "], \"mark\": %" PRIu64
           ", \"digest\": %" PRIu64 ", \"replayed\": %" PRIu64 ", \"voided\": %" PRIu64
           ", \"chain\": %" PRIu64 ", \"position\": %" PRIu64 ", \"chunks\": %" PRIu64
           ", \"largest\": %" PRIu64 ", \"unreached\": %zu, \"server\": \"%s\", ",
           fetch->after.cluster_id, fetch->after.index, fetch->after.term, fetch->after.checksum,
           fetch->mark.index, fetch->mark.digest,
           run.kv == NULL || kv_is_in_series(run.kv) ? 0 : kv_digest(run.kv), fetch->voided_index,
           fetch->note.chain, fetch->note.position, run.chunks, run.largest, fetch->unreached_count,
           fetch->server);
    kv_free(run.kv);
    return err;
}

static int note(struct kvapp_client *client, char **words)
{
    const struct archive_note note = {.chain = number_of(words[1]),
                                      .every_ms = 10000,
                                      .position = number_of(words[2]),
                                      .complete_ms = INT64_MAX};
    printf("{");
    return client_note_archive(client, words[0], &note);
}

int main(int count, char **words)
{
    CHECK(count >= 6);
    const struct kvapp_client_options options = {.cluster = words[1],
                                                 .timeout_ms = 20000,
                                                 .portable_io = true,
                                                 .user = getenv("LOG_TOOL_USER"),
                                                 .password = getenv("LOG_TOOL_PASSWORD")};
    struct kvapp_client *client = NULL;
    CHECK(kvapp_client_new(&options, &client) == 0);

    const int err =
        strcmp(words[2], "note") == 0 ? note(client, words + 3) : fetch(client, words + 3);
    printf("\"status\": \"%s\"}\n", kvapp_err_name(err));
    (void)fputs(err == 0 ? "" : kvapp_client_error(client), stderr);
    kvapp_client_free(client);
    return 0;
}
