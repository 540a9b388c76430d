#include "tools/migrate/lane.h"

#include "base/amounts.h"
#include "base/escape.h"

enum {
    APPLIED_BYTES_PER_MS = 4096, /* at least; extends the timeout for large values */
    RETRY_MS = 50,
    SHOWN_SIZE_MAX = 100,
};

/* ---- transactions in flight ---- */

static struct flight *flight_at(struct lane *lane, size_t index)
{
    return &lane->flights[(lane->first + index) % APPLIER_WINDOW];
}

const char *lane_last_position(struct lane *lane)
{
    return lane->flight_count == 0 ? lane->committed
                                   : flight_at(lane, lane->flight_count - 1)->position;
}

static void commit_first(struct applier *applier, struct lane *lane)
{
    struct flight *flight = flight_at(lane, 0);
    memcpy(lane->committed, flight->position, sizeof lane->committed);
    lane->flight_size -= flight->request.size;
    buf_clear(&flight->request);
    buf_shrink(&flight->request, FLIGHT_SIZE_MAX / applier->lane_count);
    lane->first++;
    lane->was_misrouted = false;
    lane->flight_count--;
    lane->reply_count = 0;
    for (struct lane *other = applier->lanes; other < applier_lanes_end(applier); other++) {
        if (other->flight_count == applier->flight_count) {
            return;
        }
    }
    memcpy(applier->committed, applier->positions[applier->first++ % APPLIER_WINDOW],
           sizeof applier->committed);
    applier->flight_count--;
}

/* A cut-over removes the links shard by shard, and needs the remaining lanes. */
static bool remove_lane(struct applier *applier, struct lane *lane)
{
    bool is_last = true;
    lane->is_removed = true;
    for (struct lane *other = applier->lanes; other < applier_lanes_end(applier); other++) {
        is_last = is_last && other->is_removed;
    }
    if (applier_divides(applier)) {
        migrate_say("Shard %u no longer follows the link %s.", lane->target->shard,
                    applier->link->name);
    }
    if (is_last) {
        return applier_end(applier, LINK_REMOVED);
    }
    channel_close(&lane->target->channel);
    while (lane->flight_count > 0) {
        commit_first(applier, lane);
    }
    return true;
}

/* A new connection may have told the lane of a split, or of other pins. */
static bool check_layout(struct applier *applier, const struct lane *lane)
{
    return applier->layout == NULL ||
           !layout_is_outdated(applier->layout, lane->target->directory) ||
           applier_end(applier, LINK_NEW_LAYOUT);
}

/* Drops the transactions up to the stored position, and sends the others again. */
static bool resend(struct applier *applier, struct lane *lane, const struct source_link *stored)
{
    struct channel *channel = &lane->target->channel;
    if (!check_layout(applier, lane)) {
        return false;
    }
    if (stored->epoch == 0) {
        return remove_lane(applier, lane);
    }
    if (stored->epoch != *lane->epoch) {
        return applier_end(applier, LINK_TAKEN_OVER);
    }
    if (stored->error[0] != '\0') {
        return applier_fail(applier,
                            "a write from the source has failed (%s); fix the cause, and start "
                            "again with --replace",
                            stored->error);
    }
    while (lane->flight_count > 0 && strcmp(lane->committed, stored->position) != 0) {
        commit_first(applier, lane);
    }
    if (strcmp(lane->committed, stored->position) != 0) {
        return applier_fail(applier,
                            "%s is at the unexpected position '%s'; run this command again to "
                            "resume from there",
                            target_name(lane->target).text, stored->position);
    }
    for (size_t i = 0; i < lane->flight_count; i++) {
        buf_append_slice(&channel->out, buf_slice(&flight_at(lane, i)->request));
    }
    lane->reply_count = 0;
    lane->progress_us = io_clock_us(channel->io);
    channel_flush(channel);
    return true;
}

/* Both a split and a takeover change the link's epoch. To tell them apart, read the shard directory
 * again after seeing a new epoch. */
static bool find_link(const struct applier *applier, struct lane *lane, struct source_link *stored)
{
    return target_find(lane->target, stored) &&
           (applier->layout == NULL || stored->epoch == 0 || stored->epoch == *lane->epoch ||
            target_refresh_directory(lane->target));
}

static bool recover(struct applier *applier, struct lane *lane)
{
    struct channel *channel = &lane->target->channel;
    struct source_link stored = *applier->link;
    if (applier_runs(applier) && channel->error[0] != '\0') {
        migrate_say("Reconnecting to %s (%s)", target_name(lane->target).text, channel->error);
    }
    channel_close(channel);
    channel->timeout_ms = applier->timeout_ms;
    while (applier_sleep(applier, RETRY_MS)) {
        if (find_link(applier, lane, &stored)) {
            return resend(applier, lane, &stored);
        }
        if (channel->is_refused || applier->gives_up) {
            return applier_fail(applier, "%s: %s", target_name(lane->target).text, channel->error);
        }
    }
    return applier_end(applier, LINK_INTERRUPTED);
}

/* ---- replies ---- */

/* Appends the name and the first argument of a command of the first transaction. */
static void describe_command(struct lane *lane, size_t index, struct buf *out)
{
    struct slice request = buf_slice(&flight_at(lane, 0)->request);
    struct response command = {0};
    if (index + 1 == flight_at(lane, 0)->count) {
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

static bool fail_command(struct applier *applier, struct lane *lane, size_t index,
                         struct slice error, const char *remedy)
{
    struct buf shown = {0};
    describe_command(lane, index, &shown);
    (void)applier_fail(applier, "%s cannot apply%.*s: %.*s\n%s", target_name(lane->target).text,
                       SHOWN(shown), SHOWN(error), remedy);
    buf_done(&shown);
    return false;
}

/* The transaction was committed without this command. Not every error breaks the link, so a note
 * records the failure. It waits for the other transactions, whose notes would overwrite it. */
static bool fail_divergence(struct applier *applier, struct lane *lane, size_t index,
                            struct slice error)
{
    struct response reply;
    struct source_link link = *applier->link;
    (void)fail_command(applier, lane, index, error,
                       "The copy now differs from the source. Fix the cause, and start again with "
                       "--replace.");
    size_t unread = 0;
    for (size_t i = 1; i < lane->flight_count; i++) {
        unread += flight_at(lane, i)->count;
    }
    while (unread > 0 && channel_read(&lane->target->channel, &reply)) {
        unread--;
    }
    link.epoch = *lane->epoch;
    (void)target_note(lane->target, &link, LINK_PHASE_FAILED, 0, &reply);
    return false;
}

/* The cluster may refuse a search index without breaking the link. If a failure has broken it, the
 * next transaction finds out. */
static bool warn_of_index(struct lane *lane, size_t index, struct slice error)
{
    struct buf shown = {0};
    describe_command(lane, index, &shown);
    const bool is_search = slice_starts_with_word(buf_slice(&shown), " ft.");
    if (is_search) {
        migrate_say("The cluster refuses%.*s: %.*s", SHOWN(shown), SHOWN(error));
    }
    buf_done(&shown);
    return is_search;
}

/* Closing the channel leads to `recover`, which finds out what has happened. */
static bool retry(struct lane *lane, const struct response *error)
{
    return channel_fail(&lane->target->channel, "%.*s", SHOWN(error->text));
}

static bool handle_exec(struct applier *applier, struct lane *lane, struct response results)
{
    const struct response at = response_next(&results);
    if (response_is_error(&at, "NOLINK")) {
        return remove_lane(applier, lane);
    }
    if (response_is_error(&at, "POSITION") || response_is_error(&at, "FENCED") ||
        response_is_error(&at, "BROKEN") || error_is_transient(&at)) {
        return retry(lane, &at);
    }
    if (at.type != '+') {
        return fail_command(applier, lane, 1, at.text, remedy_of(&at));
    }
    for (size_t index = 2; results.text.size > 0; index++) {
        const struct response result = response_next(&results);
        if (result.type == '-' && !warn_of_index(lane, index, result.text)) {
            return fail_divergence(applier, lane, index, result.text);
        }
    }
    commit_first(applier, lane);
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
static bool handle_reply(struct applier *applier, struct lane *lane, const struct response *reply)
{
    const size_t index = lane->reply_count++;
    if (reply->type != '-') {
        return lane->reply_count < flight_at(lane, 0)->count || handle_exec(applier, lane, *reply);
    }
    const struct response error = cause_of(*reply);
    /* The pins may have changed. If a new connection shows the same, the command is at fault. */
    const bool is_foreign = target_is_wrong_shard(lane->target, &error) ||
                            response_is_error(&error, "ERR the key is pinned");
    const bool is_misrouted = is_foreign && lane->was_misrouted;
    lane->was_misrouted |= is_foreign;
    if (((error_is_transient(&error) || is_foreign) && !is_misrouted) ||
        response_is_error(&error, "READONLY") || has_lost_upload(&error)) {
        return retry(lane, &error);
    }
    return fail_command(applier, lane, index, error.text, remedy_of(&error));
}

bool lane_read(struct applier *applier, struct lane *lane)
{
    struct channel *channel = &lane->target->channel;
    struct response reply;
    while (check_layout(applier, lane) && applier->end == LINK_RUNS && lane->flight_count > 0 &&
           channel_poll(channel, &reply) && handle_reply(applier, lane, &reply)) {
        lane->progress_us = io_now_us(channel->io);
    }
    const uint64_t last_us = larger(channel->active_us, lane->progress_us);
    channel->timeout_ms =
        applier->timeout_ms + (uint32_t)(lane->flight_size / APPLIED_BYTES_PER_MS);
    if (lane->flight_count > 0 &&
        io_now_us(channel->io) > last_us + channel->timeout_ms * 1000ULL) {
        (void)channel_fail(channel, "no response for %u ms", channel->timeout_ms);
    }
    return applier_runs(applier) &&
           (lane->is_removed || channel_is_up(channel) || recover(applier, lane));
}

/* ---- sending ---- */

void lane_send(struct applier *applier, struct lane *lane, const char *position,
               struct slice commands, size_t count, bool has_note)
{
    const char *name = applier->link->name;
    const struct decimal epoch = decimal(*lane->epoch);
    struct channel *channel = &lane->target->channel;
    struct flight *flight = flight_at(lane, lane->flight_count);
    request_put(&flight->request, WORDS("MULTI"));
    request_put(&flight->request,
                WORDS("KV.FOLLOW", "AT", name, epoch.text, lane_last_position(lane), position));
    if (has_note) {
        request_put(&flight->request, WORDS("KV.FOLLOW", "NOTE", name, epoch.text, applier->phase,
                                            decimal(applier->lag).text));
    }
    flight->count = count + 3 + has_note;
    buf_append_slice(&flight->request, commands);
    request_put(&flight->request, WORDS("EXEC"));
    (void)snprintf(flight->position, sizeof flight->position, "%s", position);
    if (lane->flight_count++ == 0) {
        lane->progress_us = io_clock_us(channel->io);
    }
    lane->flight_size += flight->request.size;
    buf_append_slice(&channel->out, buf_slice(&flight->request));
    channel_flush(channel);
}

bool applier_call(struct applier *applier, struct lane *lane, const char *action,
                  const struct slice words[static 2], struct response *ret_reply)
{
    struct channel *channel = &lane->target->channel;
    while (lane_read(applier, lane) && !lane->is_removed) {
        request_begin(&channel->out, 6);
        request_add(&channel->out, slice_of_string("KV.FOLLOW"));
        request_add(&channel->out, slice_of_string(action));
        request_add(&channel->out, slice_of_string(applier->link->name));
        request_add(&channel->out, slice_of_string(decimal(*lane->epoch).text));
        request_add(&channel->out, words[0]);
        request_add(&channel->out, words[1]);
        if (!channel_read(channel, ret_reply)) {
            continue;
        }
        if (ret_reply->type != '-') {
            return true;
        }
        if (!error_is_transient(ret_reply) && !response_is_error(ret_reply, "NOLINK") &&
            !response_is_error(ret_reply, "FENCED")) {
            return applier_fail(applier,
                                "%s refuses KV.FOLLOW %s: %.*s\nIt needs feature level 12, so "
                                "finish its upgrade, and run this command again.",
                                target_name(lane->target).text, action, SHOWN(ret_reply->text));
        }
        (void)retry(lane, ret_reply);
    }
    *ret_reply = (struct response){0};
    return applier->end == LINK_RUNS;
}
