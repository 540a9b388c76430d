#include "tools/migrate/from_etcd/follower.h"

#include "base/number.h"
#include "base/protobuf.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"
#include "tools/migrate/migrate.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    TRANSACTION_SIZE = 512 * 1024,
    TRANSACTION_COUNT = 4096,
    CHUNK_SIZE = 512 * 1024, /* An argument is limited, but an event or a revision is not. */
    POLL_MS = 5,
    PROBE_US = 1000 * 1000,
    SHOW_US = 10 * 1000 * 1000,
    STALL_US = 30 * 1000 * 1000,
    NUMBER_SIZE = 24,
};

static const struct follow_steps steps;

static uint64_t now_us(const struct etcd_follower *follower)
{
    return io_clock_us(follower->migration->io);
}

void etcd_follower_done(struct etcd_follower *follower)
{
    etcd_source_disconnect(&follower->source);
    buf_done(&follower->events);
}

bool etcd_follower_connect(struct etcd_follower *follower)
{
    etcd_follower_done(follower);
    follower->setback = SETBACK_AT_SOURCE;
    return etcd_source_connect(&follower->source);
}

/* ---- setbacks ---- */

bool etcd_follower_fail(struct etcd_follower *follower, enum setback setback, const char *format,
                        ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(follower->problem, sizeof follower->problem, format, arguments);
    va_end(arguments);
    follower->setback = setback;
    return false;
}

bool etcd_follower_lose_target(struct etcd_follower *follower)
{
    const struct channel *channel = &follower->migration->target.channel;
    return etcd_follower_fail(follower, channel->is_refused ? SETBACK_FINAL : SETBACK_TEMPORARY,
                              "%s", channel->error);
}

/* Other requests can only use the cluster's connection while no transaction is in flight. */
static bool drain(struct etcd_follower *follower)
{
    return applier_drain(&follower->base.applier);
}

static const char *describe_setback(struct etcd_follower *follower)
{
    if (follower->setback == SETBACK_AT_SOURCE) {
        const char *text = follower->source.failure.text;
        const bool needs_root = strstr(text, etcd_error_text(ETCD_ERR_USER_EMPTY)) != NULL ||
                                strstr(text, etcd_error_text(ETCD_ERR_PERMISSION_DENIED)) != NULL;
        (void)snprintf(follower->problem, sizeof follower->problem, "etcd: %s%s", text,
                       needs_root ? "; log in as a user with the role root (--source-user)" : "");
    }
    return follower->problem;
}

bool etcd_follower_report(struct etcd_follower *follower)
{
    const enum link_end end = follower->base.applier.end;
    if (follower->setback != SETBACK_PRINTED && end != LINK_FAILED) {
        (void)migrate_fail("%s", end == LINK_REMOVED || end == LINK_TAKEN_OVER
                                     ? TAKEN_OVER_TEXT
                                     : describe_setback(follower));
    }
    follower->setback = SETBACK_PRINTED;
    return false;
}

/* ---- positions ---- */

struct position {
    bool is_of_source;
    bool is_complete;
    int64_t revision;
};

static struct position position_of(const struct etcd_follower *follower, const char *stored)
{
    char id[NUMBER_SIZE];
    struct slice text = slice_of_string(stored);
    struct position position = {0};
    (void)snprintf(id, sizeof id, "%" PRIx64, follower->source.cluster_id);
    position.is_of_source = slice_equal(text_split(&text, ' '), slice_of_string(id));
    position.is_complete =
        number_parse(text_split(&text, ' '), &position.revision) && text.size == 0;
    return position;
}

/* ---- transactions ---- */

void etcd_follower_queue(struct etcd_follower *follower, const char *action, struct slice message)
{
    struct buf *out = applier_add(&follower->base.applier);
    char revision[NUMBER_SIZE];
    (void)snprintf(revision, sizeof revision, "%" PRId64, follower->revision);
    request_begin(out, 3 + (message.size + CHUNK_SIZE - 1) / CHUNK_SIZE);
    request_add(out, slice_of_string("KV.ETCDIMPORT"));
    request_add(out, slice_of_string(action));
    request_add(out, slice_of_string(revision));
    for (struct reader rest = reader_of(message); rest.left > 0;) {
        request_add(out, reader_bytes(&rest, rest.left < CHUNK_SIZE ? rest.left : CHUNK_SIZE));
    }
}

static int format_position(const struct etcd_follower *follower, char ret_text[LINK_TEXT_SIZE])
{
    return snprintf(ret_text, LINK_TEXT_SIZE, "%" PRIx64 " %" PRId64, follower->source.cluster_id,
                    follower->revision);
}

static bool submit(struct etcd_follower *follower, bool is_partial)
{
    char position[LINK_TEXT_SIZE];
    const size_t size = (size_t)format_position(follower, position);
    if (is_partial) {
        (void)snprintf(position + size, sizeof position - size, " %" PRIu64,
                       ++follower->copy_count);
    }
    return applier_submit(&follower->base.applier, position);
}

bool etcd_follower_commit(struct etcd_follower *follower)
{
    return submit(follower, false) && drain(follower);
}

static bool is_time_to_show(struct etcd_follower *follower)
{
    const bool is_due = now_us(follower) - follower->shown_us >= SHOW_US;
    follower->shown_us = is_due ? now_us(follower) : follower->shown_us;
    return is_due;
}

/* ---- starting ---- */

bool etcd_follower_read_keyspace(struct etcd_follower *follower,
                                 struct target_keyspace *ret_keyspace)
{
    return drain(follower) && (target_read_etcd(&follower->migration->target, ret_keyspace) ||
                               etcd_follower_lose_target(follower));
}

static bool fail_ahead(struct etcd_follower *follower, int64_t revision)
{
    /* Only a restore or recovery moves the revision without the link's position. */
    const struct position position = position_of(follower, follower->link.position);
    if (position.is_of_source && position.revision <= follower->source.revision) {
        return etcd_follower_fail(
            follower, SETBACK_FINAL,
            "the cluster cannot follow etcd any more, because a restore or recovery has raised its "
            "revision above etcd's; migrate into a new cluster. If etcd is no longer in use, "
            "KV.FOLLOW STOP makes this cluster accept writes, with its %s of revision %" PRId64,
            position.is_complete ? "copy" : "incomplete copy", position.revision);
    }
    return etcd_follower_fail(follower, SETBACK_FINAL,
                              "the cluster is at revision %" PRId64 " and etcd at %" PRId64
                              ", but revisions cannot decrease; migrate into a new cluster",
                              revision, follower->source.revision);
}

static bool check_keyspace(struct etcd_follower *follower, bool may_have_data)
{
    struct target_keyspace keyspace = {0};
    /* In this order, because another program may still be following. */
    if (!etcd_follower_read_keyspace(follower, &keyspace) ||
        !etcd_source_probe(&follower->source, 0)) {
        return false;
    }
    if (keyspace.keys + keyspace.users_and_roles > 0 && !may_have_data) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "the cluster already has etcd data (keys: %" PRIu64
                                  ", users and roles: %" PRIu64 "); --replace deletes it",
                                  keyspace.keys, keyspace.users_and_roles);
    }
    return keyspace.revision <= follower->source.revision ||
           fail_ahead(follower, keyspace.revision);
}

/* etcd's authentication is copied too, but it does not cover the cluster's other protocols. */
static bool check_exposure(struct etcd_follower *follower)
{
    enum exposure in_cluster = EXPOSES_NOTHING;
    if (!exposure_of_target(follower->migration, &in_cluster)) {
        return etcd_follower_lose_target(follower);
    }
    bool is_protected = exposure_has_source_certificate(follower->migration);
    if (in_cluster != EXPOSES_NOTHING && !is_protected &&
        !etcd_source_has_auth(&follower->source, &is_protected)) {
        return false;
    }
    return in_cluster == EXPOSES_NOTHING || !is_protected ||
           etcd_follower_fail(follower, SETBACK_FINAL, "%s", exposure_sentence);
}

bool etcd_follower_check_target(struct etcd_follower *follower)
{
    const bool replaces = follower->migration->replaces;
    const struct source_link *link = &follower->link;
    if (!target_find(&follower->migration->target, &follower->link)) {
        return etcd_follower_lose_target(follower);
    }
    if (!replaces && link->position[0] != '\0' &&
        !position_of(follower, follower->link.position).is_of_source) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "the cluster follows another etcd, %s; --replace starts over",
                                  link->source);
    }
    if (!replaces && !follow_check_link(link)) {
        return etcd_follower_fail(follower, SETBACK_PRINTED, "the link cannot continue");
    }
    return check_exposure(follower) && check_keyspace(follower, replaces || link->epoch != 0);
}

bool etcd_follower_start(struct etcd_follower *follower)
{
    struct migration *migration = follower->migration;
    struct source_link *link = &follower->link;
    const bool is_new = link->epoch == 0;
    if (!migration_start_link(migration, &migration->target, link, migration->replaces)) {
        return etcd_follower_lose_target(follower);
    }
    /* Clients could still write until the link was created. */
    if (is_new && !check_keyspace(follower, migration->replaces)) {
        (void)target_stop(&migration->target, link->name);
        return false;
    }
    (void)snprintf(follower->nothing_copied, LINK_TEXT_SIZE, "%" PRIx64 " 0 0",
                   follower->source.cluster_id);
    applier_reload(&follower->base.applier);
    follower->base.steps = &steps;
    follower->base.name = "etcd";
    follower->base.nothing_copied = follower->nothing_copied;
    follower->base.may_replace = link->position[0] == '\0';
    return true;
}

/* ---- copying ---- */

/* Appends an event to follower->events, with the TTL of its lease. */
static bool add_event(struct etcd_follower *follower, struct slice key_value, bool deletes)
{
    const int64_t lease = (int64_t)protobuf_number(key_value, KV_LEASE);
    const char *flaw = deletes ? NULL : etcd_import_flaw(key_value, INT64_MAX);
    uint64_t ttl = 0;
    if (flaw != NULL) {
        return etcd_follower_fail(
            follower, SETBACK_FINAL,
            "%s; delete it in etcd (--check lists such keys), and use --replace", flaw);
    }
    if (lease != 0 && !etcd_source_lease_ttl(&follower->source, lease, &ttl)) {
        return false;
    }
    const size_t begin = protobuf_begin(&follower->events, IMPORT_EVENT);
    protobuf_put_number(&follower->events, IMPORT_EVENT_DELETES, deletes);
    protobuf_put_message(&follower->events, IMPORT_EVENT_KV, key_value);
    protobuf_put_number(&follower->events, IMPORT_EVENT_TTL, ttl);
    protobuf_end(&follower->events, begin);
    return true;
}

static bool load_keys(struct etcd_follower *follower, struct etcd_scan *scan)
{
    for (;; follower->base.key_count++) {
        struct slice key_value;
        if (!etcd_source_scan(&follower->source, scan, &key_value)) {
            return false;
        }
        if (key_value.size == 0 || follower->events.size >= TRANSACTION_SIZE) {
            etcd_follower_queue(follower, "LOAD", buf_slice(&follower->events));
            buf_clear(&follower->events);
            if (!submit(follower, true)) {
                return false;
            }
            if (is_time_to_show(follower)) {
                migrate_say("Copied %" PRIu64 " of %" PRIu64 " keys.", follower->base.key_count,
                            scan->count);
            }
        }
        if (key_value.size == 0) {
            return true;
        }
        if (!add_event(follower, key_value, false)) {
            return false;
        }
    }
}

/* Copies the revision before the newest one if it can. Then the oldest readable revision comes from
 * the watch, so clients that resume there get its events. */
static bool copy(struct etcd_follower *follower)
{
    struct etcd_source *source = &follower->source;
    struct target_keyspace keyspace = {0};
    if (!etcd_follower_read_keyspace(follower, &keyspace) || !etcd_source_probe(source, 0)) {
        return false;
    }
    const int64_t least = keyspace.revision;
    const int64_t newest = source->revision;
    const bool has_previous = newest > least && etcd_source_probe(source, newest - 1);
    if (newest > least && !has_previous && !etcd_source_has_compacted(source)) {
        return false;
    }
    struct etcd_scan scan = {.revision = newest - has_previous};
    follower->revision = scan.revision;
    follower->shown_us = now_us(follower);
    migrate_say("Copying %s at revision %" PRId64 ".", follower->link.source, newest);
    etcd_follower_queue(follower, "BEGIN", slice_of(NULL, 0));
    const bool is_loaded =
        etcd_follower_queue_users(follower) && submit(follower, true) && load_keys(follower, &scan);
    etcd_scan_done(&scan);
    if (is_loaded && !has_previous) {
        etcd_follower_queue(follower, "OPEN", slice_of(NULL, 0));
    }
    return is_loaded && submit(follower, true);
}

/* Finds out whether etcd still has the history after the committed position. */
static bool find_offer(struct etcd_follower *follower, enum source_offer *ret_offer)
{
    const char *committed = follower->base.applier.committed;
    if (!etcd_follower_connect(follower)) {
        return false;
    }
    const struct position position = position_of(follower, committed);
    if (!position.is_of_source || position.revision > follower->source.revision) {
        return follow_refuse_rewind(&follower->base,
                                    "it was replaced or restored, so it has another cluster id or "
                                    "a lower revision than the cluster's copy");
    }
    /* A watch that starts at the compacted revision may lack its deletes, so that is too late. */
    follower->revision = position.revision;
    *ret_offer = OFFER_COPY;
    if (position.is_complete && etcd_source_probe(&follower->source, position.revision)) {
        if (!etcd_history_check_resume(follower)) {
            return false;
        }
        migrate_say("Resuming after revision %" PRId64 ".", position.revision);
        *ret_offer = OFFER_CHANGES;
    } else if (position.is_complete && !etcd_source_has_compacted(&follower->source)) {
        return false;
    } else if (position.is_complete) {
        migrate_say("etcd has compacted revision %" PRId64 ", so a new copy is needed.",
                    position.revision);
    }
    return true;
}

static bool start_watch(struct etcd_follower *follower)
{
    follower->moved_us = follower->shown_us = now_us(follower);
    follower->probed_us = 0;
    follower->compacted = 1;
    return etcd_history_remember(follower) &&
           etcd_source_probe(&follower->source, follower->revision) &&
           etcd_source_watch(&follower->source, follower->revision + 1);
}

/* ---- following ---- */

static void end_revision(struct etcd_follower *follower)
{
    if (follower->events.size > 0) {
        follower->revision++;
        etcd_follower_queue(follower, "APPLY", buf_slice(&follower->events));
        buf_clear(&follower->events);
    }
}

static bool take_event(struct etcd_follower *follower, struct slice event)
{
    const struct slice key_value = protobuf_bytes(event, IMPORT_EVENT_KV);
    const int64_t revision = (int64_t)protobuf_number(key_value, KV_MOD_REVISION);
    if (revision != follower->revision + 1) {
        end_revision(follower);
    }
    if (revision != follower->revision + 1) {
        return etcd_follower_fail(follower, SETBACK_TEMPORARY,
                                  "etcd sent revision %" PRId64 " after %" PRId64, revision,
                                  follower->revision);
    }
    follower->moved_us = now_us(follower);
    return add_event(follower, key_value, protobuf_number(event, IMPORT_EVENT_DELETES) != 0);
}

/* Submits the revisions that have arrived, as far as they fit a transaction. */
static bool step(struct etcd_follower *follower)
{
    struct applier *applier = &follower->base.applier;
    for (bool waits = true;
         applier->commands.size < TRANSACTION_SIZE && applier->count < TRANSACTION_COUNT;
         waits = false) {
        struct slice event;
        if (!etcd_source_next_event(&follower->source, waits, &event) ||
            (event.size > 0 && !take_event(follower, event))) {
            return false;
        }
        if (etcd_source_is_between_revisions(&follower->source)) {
            end_revision(follower);
        }
        if (event.size == 0) {
            break;
        }
    }
    return applier->count == 0 ? applier_poll(applier) : submit(follower, false);
}

/* Drops the history that etcd has dropped, which would otherwise fill the cluster. */
static bool follow_compactions(struct etcd_follower *follower)
{
    const int64_t before = follower->compacted;
    if (!etcd_source_find_compacted(&follower->source, &follower->compacted, follower->revision)) {
        return false;
    }
    if (follower->compacted == before) {
        return true;
    }
    if (!drain(follower)) {
        return false;
    }
    struct buf message = {0};
    protobuf_put_number(&message, IMPORT_COMPACTED, (uint64_t)follower->compacted);
    etcd_follower_queue(follower, "COMPACT", buf_slice(&message));
    buf_done(&message);
    return etcd_follower_commit(follower);
}

static bool measure_lag(struct etcd_follower *follower)
{
    follower->probed_us = now_us(follower);
    if (!follow_compactions(follower) || !etcd_source_probe(&follower->source, 0)) {
        return false;
    }
    const int64_t lag = follower->source.revision - follower->revision;
    follower->base.applier.lag = lag > 0 ? (uint64_t)lag : 0;
    if (lag <= 0) {
        follower->moved_us = now_us(follower);
    } else if (is_time_to_show(follower)) {
        migrate_say("At revision %" PRId64 ", %" PRId64 " behind etcd.", follower->revision, lag);
    }
    return now_us(follower) - follower->moved_us < STALL_US ||
           etcd_follower_fail(follower, SETBACK_TEMPORARY, "the watch on etcd has stalled");
}

static bool advance(struct etcd_follower *follower, int64_t revision)
{
    while (follower->revision < revision) {
        if (!step(follower) ||
            (now_us(follower) - follower->probed_us >= PROBE_US && !measure_lag(follower))) {
            return false;
        }
    }
    return drain(follower);
}

bool etcd_follower_catch_up(struct etcd_follower *follower)
{
    return etcd_source_probe(&follower->source, 0) && advance(follower, follower->source.revision);
}

bool etcd_follower_await(struct etcd_follower *follower)
{
    struct target *target = &follower->migration->target;
    const uint64_t until_us = now_us(follower) + target->channel.timeout_ms * 1000ULL;
    do {
        if (!target_find(target, &follower->link)) {
            return etcd_follower_lose_target(follower);
        }
        const struct position position = position_of(follower, follower->link.position);
        follower->revision = position.revision;
        applier_reload(&follower->base.applier);
        if (follower->link.epoch != 0 && follower->link.error[0] == '\0' && position.is_of_source &&
            position.is_complete && position.revision >= follower->source.revision) {
            return true;
        }
    } while (now_us(follower) < until_us && channel_sleep(target->channel.io, POLL_MS));
    return etcd_follower_fail(follower, SETBACK_FINAL,
                              "the cluster has not caught up with the source's etcd keys within "
                              "--timeout; check the output of the running `kvapp migrate`");
}

/* ---- the steps of follow.h ---- */

static struct etcd_follower *follower_of(struct link_follower *base)
{
    return CONTAINER_OF(base, struct etcd_follower, base);
}

/* Ends the link, unless the last setback may be temporary. Returns false. */
static bool end_if_final(struct etcd_follower *follower)
{
    const struct etcd_source *source = &follower->source;
    const bool may_retry = follower->setback == SETBACK_AT_SOURCE
                               ? source->failure.is_temporary || etcd_source_has_compacted(source)
                               : follower->setback == SETBACK_TEMPORARY;
    if (!may_retry && follower->base.applier.end == LINK_RUNS) {
        (void)etcd_follower_report(follower);
        (void)applier_end(&follower->base.applier, LINK_FAILED);
    }
    return false;
}

static enum source_offer connect_step(struct link_follower *base)
{
    enum source_offer offer = OFFER_NOTHING;
    return find_offer(follower_of(base), &offer) || end_if_final(follower_of(base)) ? offer
                                                                                    : OFFER_NOTHING;
}

static bool check_history_step(struct link_follower *base)
{
    struct etcd_follower *follower = follower_of(base);
    return follower->revision == 0 /* nothing was copied */ || etcd_history_check_copy(follower) ||
           end_if_final(follower);
}

static bool copy_step(struct link_follower *base, char ret_position[LINK_TEXT_SIZE])
{
    const bool is_copied = copy(follower_of(base)) || end_if_final(follower_of(base));
    (void)format_position(follower_of(base), ret_position);
    return is_copied;
}

static void stream_step(struct link_follower *base)
{
    struct etcd_follower *follower = follower_of(base);
    if (start_watch(follower) && etcd_follower_catch_up(follower)) {
        migrate_say("Following at revision %" PRId64 ". Next: --verify, then --cut-over.",
                    follower->revision);
        (void)advance(follower, INT64_MAX);
    }
    (void)end_if_final(follower);
}

static const char *problem_step(struct link_follower *base)
{
    return describe_setback(follower_of(base));
}

static const struct follow_steps steps = {connect_step, check_history_step, copy_step,
                                          stream_step,  problem_step,       NULL};

bool etcd_follower_resume(struct etcd_follower *follower)
{
    return follow_begin(&follower->base) && start_watch(follower);
}
