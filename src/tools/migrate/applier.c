#include "tools/migrate/applier.h"

#include "base/escape.h"
#include "config/program/interrupt.h"

#include <inttypes.h>

enum {
    TRANSACTION_SIZE = 768 * 1024,
    TRANSACTION_COUNT = 8000,
    SELECTS_MAX = 16, /* A transaction may have 64, so a source's MULTI still has room. */
    FLIGHT_SIZE_MAX = 4 * 1024 * 1024,
    APPLIED_BYTES_PER_MS = 4096, /* at least; extends the timeout for large values */
    NOTE_US = 1000 * 1000,
    RETRY_MS = 50,
    SHOWN_SIZE_MAX = 100,
};

void applier_init(struct applier *applier, struct target *target, const struct source_link *link)
{
    *applier = (struct applier){.target = target,
                                .link = link,
                                .noted_phase = "",
                                .timeout_ms = target->channel.timeout_ms};
    memcpy(applier->committed, link->position, sizeof applier->committed);
    memcpy(applier->changed, link->position, sizeof applier->changed);
}

void applier_done(struct applier *applier)
{
    applier->target->channel.timeout_ms = applier->timeout_ms;
    buf_done(&applier->commands);
    for (size_t i = 0; i < APPLIER_WINDOW; i++) {
        buf_done(&applier->flights[i].request);
    }
}

bool applier_end(struct applier *applier, enum link_end end)
{
    applier->end = applier->end == LINK_RUNS ? end : applier->end;
    return false;
}

bool applier_fail(struct applier *applier, const char *format, ...)
{
    if (applier->end == LINK_RUNS) {
        struct buf text = {0};
        va_list arguments;
        if (applier->target->shard_count > 0) {
            buf_print(&text, "%s: ", target_name(applier->target).text);
        }
        va_start(arguments, format);
        buf_vprint(&text, format, arguments);
        va_end(arguments);
        (void)migrate_fail("%.*s", SHOWN(text));
        buf_done(&text);
    }
    return applier_end(applier, LINK_FAILED);
}

/* Ends the link if the error says that the source has sent a key of another shard. */
static bool applier_check_shard(struct applier *applier, const struct response *error)
{
    return !target_is_wrong_shard(applier->target, error) ||
           applier_fail(applier,
                        "its primary has sent a key of another shard (%.*s), so that slot has "
                        "moved. " MOVED_SLOT_REMEDY,
                        SHOWN(error->text));
}

bool applier_is_stopping(const struct applier *applier)
{
    return interrupt_pending() || (applier->stops != NULL && atomic_load(applier->stops));
}

static bool keep_waiting(struct channel *)
{
    return true;
}

void applier_set_must_finish(struct applier *applier, bool must_finish)
{
    applier->must_finish = must_finish;
    applier->target->channel.on_wait = must_finish ? keep_waiting : NULL;
}

static bool runs(struct applier *applier)
{
    if (!applier->must_finish && applier_is_stopping(applier)) {
        return applier_end(applier, LINK_INTERRUPTED);
    }
    return applier->end == LINK_RUNS;
}

bool applier_sleep(struct applier *applier, uint32_t ms)
{
    struct io *io = applier->target->channel.io;
    const uint64_t until_us = io_clock_us(io) + ms * 1000ULL;
    while (runs(applier) && io_clock_us(io) < until_us) {
        CHECK(io_run(io, until_us) == 0);
    }
    return applier->end == LINK_RUNS;
}

/* ---- building a transaction ---- */

struct buf *applier_add(struct applier *applier)
{
    applier->count++;
    return &applier->commands;
}

struct buf *applier_add_in(struct applier *applier, uint64_t database)
{
    if (database >= DATABASES) { /* After a failed SELECT, EXEC would use the previous database. */
        (void)applier_fail(applier,
                           "the source has written to database %" PRIu64
                           ", but kvapp only has databases 0 to 15. Move those keys, and start "
                           "again with --replace.",
                           database);
    }
    if (applier->select_count == 0 || applier->database != database) {
        request_put(applier_add(applier), WORDS("SELECT", decimal(database).text));
        applier->database = database;
        applier->select_count++;
    }
    return applier_add(applier);
}

void applier_discard(struct applier *applier)
{
    buf_clear(&applier->commands);
    buf_shrink(&applier->commands, FLIGHT_SIZE_MAX);
    applier->count = 0;
    applier->select_count = 0;
    applier->work = 0;
}

bool applier_is_full(const struct applier *applier)
{
    return applier->commands.size >= TRANSACTION_SIZE || applier->count >= TRANSACTION_COUNT ||
           applier->select_count >= SELECTS_MAX || applier->work >= APPLIER_WORK_MAX;
}

/* ---- transactions in flight ---- */

static struct flight *flight_at(struct applier *applier, size_t index)
{
    return &applier->flights[(applier->first + index) % APPLIER_WINDOW];
}

static const char *last_position(struct applier *applier)
{
    return applier->flight_count == 0 ? applier->committed
                                      : flight_at(applier, applier->flight_count - 1)->position;
}

static void commit_first(struct applier *applier)
{
    struct flight *flight = flight_at(applier, 0);
    memcpy(applier->committed, flight->position, sizeof applier->committed);
    applier->flight_size -= flight->request.size;
    buf_clear(&flight->request);
    buf_shrink(&flight->request, FLIGHT_SIZE_MAX);
    applier->first++;
    applier->flight_count--;
    applier->reply_count = 0;
}

/* Drops the transactions up to the stored position, and sends the others again. */
static bool resend(struct applier *applier, const struct source_link *stored)
{
    if (stored->epoch == 0) {
        return applier_end(applier, LINK_REMOVED);
    }
    if (stored->epoch != applier->link->epoch) {
        return applier_end(applier, LINK_TAKEN_OVER);
    }
    if (stored->error[0] != '\0') {
        return applier_fail(applier,
                            "a write from the source has failed (%s); fix the cause, and start "
                            "again with --replace",
                            stored->error);
    }
    while (applier->flight_count > 0 && strcmp(applier->committed, stored->position) != 0) {
        commit_first(applier);
    }
    if (strcmp(applier->committed, stored->position) != 0) {
        return applier_fail(applier,
                            "the cluster is at the unexpected position '%s'; run this "
                            "command again to resume from there",
                            stored->position);
    }
    for (size_t i = 0; i < applier->flight_count; i++) {
        buf_append_slice(&applier->target->channel.out, buf_slice(&flight_at(applier, i)->request));
    }
    applier->reply_count = 0;
    applier->progress_us = io_clock_us(applier->target->channel.io);
    channel_flush(&applier->target->channel);
    return true;
}

static bool recover(struct applier *applier)
{
    struct channel *channel = &applier->target->channel;
    struct source_link stored = *applier->link;
    if (runs(applier) && channel->error[0] != '\0') {
        migrate_say("Reconnecting to %s (%s)", target_name(applier->target).text, channel->error);
    }
    channel_close(channel);
    channel->timeout_ms = applier->timeout_ms;
    while (applier_sleep(applier, RETRY_MS)) {
        if (target_find(applier->target, &stored)) {
            return resend(applier, &stored);
        }
        if (channel->is_refused || applier->gives_up) {
            return applier_fail(applier, "the cluster: %s", channel->error);
        }
    }
    return applier_end(applier, LINK_INTERRUPTED);
}

/* ---- replies ---- */

/* Appends the name and the first argument of a command of the first transaction. */
static void describe_command(struct applier *applier, size_t index, struct buf *out)
{
    struct slice request = buf_slice(&flight_at(applier, 0)->request);
    struct response command = {0};
    if (index + 1 == flight_at(applier, 0)->count) {
        buf_print(out, " a transaction");
        return;
    }
    for (size_t i = 0; i <= index; i++) {
        (void)response_decode(&request, &command);
    }
    for (int i = 0; i < 2 && command.text.size > 0; i++) {
        struct slice word = response_next(&command).text;
        word.size = word.size < SHOWN_SIZE_MAX ? word.size : SHOWN_SIZE_MAX;
        buf_put_u8(out, ' ');
        escape_text(word, out);
    }
}

static const char *remedy_of(const struct response *error)
{
    if (response_is_error(error, "OOM")) {
        return "Give the cluster more memory or disk space, and run this command again to resume.";
    }
    if (response_is_error(error, "NOPERM")) {
        return "Give the cluster's user that permission, and run this command again to resume.";
    }
    return "Nothing was skipped. If the cluster can never apply this write, stop using it at the "
           "source, and start again with --replace. Otherwise, run this command again to resume.";
}

static bool fail_command(struct applier *applier, size_t index, struct slice error,
                         const char *remedy)
{
    struct buf shown = {0};
    describe_command(applier, index, &shown);
    (void)applier_fail(applier, "the cluster cannot apply%.*s: %.*s\n%s", SHOWN(shown),
                       SHOWN(error), remedy);
    buf_done(&shown);
    return false;
}

/* The transaction was committed without this command. Not every error breaks the link, so a note
 * records the failure. It waits for the other transactions, whose notes would overwrite it. */
static bool fail_divergence(struct applier *applier, size_t index, struct slice error)
{
    struct response reply;
    (void)fail_command(applier, index, error,
                       "The copy now differs from the source. Fix the cause, and start again with "
                       "--replace.");
    size_t unread = 0;
    for (size_t i = 1; i < applier->flight_count; i++) {
        unread += flight_at(applier, i)->count;
    }
    while (unread > 0 && channel_read(&applier->target->channel, &reply)) {
        unread--;
    }
    (void)target_note(applier->target, applier->link, LINK_PHASE_FAILED, 0, &reply);
    return false;
}

/* The cluster may refuse a search index without breaking the link. If a failure has broken it, the
 * next transaction finds out. */
static bool warn_of_index(struct applier *applier, size_t index, struct slice error)
{
    struct buf shown = {0};
    describe_command(applier, index, &shown);
    const bool is_search = slice_starts_with_word(buf_slice(&shown), " ft.");
    if (is_search) {
        migrate_say("The cluster refuses%.*s: %.*s", SHOWN(shown), SHOWN(error));
    }
    buf_done(&shown);
    return is_search;
}

/* Closing the channel leads to `recover`, which finds out what has happened. */
static bool retry(struct applier *applier, const struct response *error)
{
    return channel_fail(&applier->target->channel, "%.*s", SHOWN(error->text));
}

static bool handle_exec(struct applier *applier, struct response results)
{
    const struct response at = response_next(&results);
    if (response_is_error(&at, "NOLINK")) {
        return applier_end(applier, LINK_REMOVED);
    }
    if (response_is_error(&at, "POSITION") || response_is_error(&at, "FENCED") ||
        response_is_error(&at, "BROKEN") || error_is_transient(&at)) {
        return retry(applier, &at);
    }
    if (at.type != '+') {
        return fail_command(applier, 1, at.text, remedy_of(&at));
    }
    for (size_t index = 2; results.text.size > 0; index++) {
        const struct response result = response_next(&results);
        if (result.type == '-' && !warn_of_index(applier, index, result.text)) {
            return fail_divergence(applier, index, result.text);
        }
    }
    commit_first(applier);
    return true;
}

/* Returns the error that EXECABORT quotes, or else the reply itself. */
static struct response cause_of(struct response reply)
{
    const struct slice prefix = slice_of_string("EXECABORT Transaction discarded because of: ");
    if (slice_has_prefix(reply.text, prefix)) {
        reply.text = slice_after(reply.text, prefix.size);
    }
    return reply;
}

/* A failover discards the parts of a large transaction. */
static bool has_lost_upload(const struct response *error)
{
    struct slice sentence = error->text;
    (void)text_split(&sentence, ' ');
    return slice_equal(sentence, slice_of_string(kvapp_err_sentence(KV_ERR_UPLOAD_GONE)));
}

/* An error outside of EXEC's array means that nothing of the transaction was applied, unless its
 * outcome is unknown. Later transactions then expect the wrong position, and are refused. */
static bool handle_reply(struct applier *applier, const struct response *reply)
{
    const size_t index = applier->reply_count++;
    if (reply->type != '-') {
        return applier->reply_count < flight_at(applier, 0)->count || handle_exec(applier, *reply);
    }
    const struct response error = cause_of(*reply);
    if (!applier_check_shard(applier, &error)) {
        return false;
    }
    if (error_is_transient(&error) || response_is_error(&error, "READONLY") ||
        has_lost_upload(&error)) {
        return retry(applier, &error);
    }
    return fail_command(applier, index, error.text, remedy_of(&error));
}

static bool read_replies(struct applier *applier)
{
    struct channel *channel = &applier->target->channel;
    struct response reply;
    while (applier->end == LINK_RUNS && applier->flight_count > 0 &&
           channel_poll(channel, &reply) && handle_reply(applier, &reply)) {
        applier->progress_us = io_now_us(channel->io);
    }
    const uint64_t last_us =
        channel->active_us > applier->progress_us ? channel->active_us : applier->progress_us;
    channel->timeout_ms =
        applier->timeout_ms + (uint32_t)(applier->flight_size / APPLIED_BYTES_PER_MS);
    if (applier->flight_count > 0 &&
        io_now_us(channel->io) > last_us + channel->timeout_ms * 1000ULL) {
        (void)channel_fail(channel, "no response for %u ms", channel->timeout_ms);
    }
    return runs(applier) && (channel_is_up(channel) || recover(applier));
}

static bool wait_for_window(struct applier *applier, size_t count_max)
{
    while (read_replies(applier) &&
           (applier->flight_count > count_max || applier->flight_size > FLIGHT_SIZE_MAX)) {
        (void)channel_wait(&applier->target->channel, applier->progress_us);
    }
    return applier->end == LINK_RUNS;
}

/* ---- sending ---- */

/* Even an idle link sends a transaction every second, to learn of a cut-over or a takeover. */
static bool is_report_due(const struct applier *applier)
{
    return applier->phase != NULL &&
           (!applier_is_in(applier, applier->noted_phase) ||
            io_now_us(applier->target->channel.io) >= applier->noted_us + NOTE_US);
}

/* Returns how many commands it has appended. "connecting" is noted only once, so that the time of
 * the note is that of the last contact with the source. */
static size_t put_note(struct applier *applier, struct buf *out)
{
    const struct source_link *link = applier->link;
    const bool is_repeated = applier_is_in(applier, applier->noted_phase);
    applier->noted_us = io_now_us(applier->target->channel.io);
    applier->noted_phase = applier->phase;
    if (is_repeated && applier_is_in(applier, LINK_PHASE_CONNECTING)) {
        return 0;
    }
    request_put(out, WORDS("KV.FOLLOW", "NOTE", link->name, decimal(link->epoch).text,
                           applier->phase, decimal(applier->lag).text));
    return 1;
}

static void send_transaction(struct applier *applier, const char *position, struct slice commands,
                             size_t count)
{
    const struct source_link *link = applier->link;
    struct channel *channel = &applier->target->channel;
    struct flight *flight = flight_at(applier, applier->flight_count);
    request_put(&flight->request, WORDS("MULTI"));
    request_put(&flight->request, WORDS("KV.FOLLOW", "AT", link->name, decimal(link->epoch).text,
                                        last_position(applier), position));
    flight->count = count + 3 + (is_report_due(applier) ? put_note(applier, &flight->request) : 0);
    buf_append_slice(&flight->request, commands);
    request_put(&flight->request, WORDS("EXEC"));
    (void)snprintf(flight->position, sizeof flight->position, "%s", position);
    if (count > 0 || link_position_is_partial(link->keyspace, applier->changed)) {
        memcpy(applier->changed, flight->position, sizeof applier->changed);
    }
    if (applier->flight_count++ == 0) {
        applier->progress_us = io_clock_us(channel->io);
    }
    applier->flight_size += flight->request.size;
    buf_append_slice(&channel->out, buf_slice(&flight->request));
    channel_flush(channel);
}

bool applier_submit(struct applier *applier, const char *position)
{
    if (applier->divert != NULL) {
        if (!applier_poll(applier) || !applier->divert(applier, position)) {
            return false;
        }
    } else if (wait_for_window(applier, APPLIER_WINDOW - 1)) {
        send_transaction(applier, position, buf_slice(&applier->commands), applier->count);
    }
    applier_discard(applier);
    return applier->end == LINK_RUNS;
}

bool applier_poll(struct applier *applier)
{
    if (!read_replies(applier)) {
        return false;
    }
    if (applier->flight_count == 0 && is_report_due(applier)) {
        send_transaction(applier, applier->committed, slice_of(NULL, 0), 0);
    }
    return true;
}

bool applier_drain(struct applier *applier)
{
    return applier->flight_count == 0 ? runs(applier) : wait_for_window(applier, 0);
}
