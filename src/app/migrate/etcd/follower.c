#include "app/migrate/etcd/follower.h"

#include "base/number.h"
#include "base/protobuf.h"
#include "cli/escape.h"
#include "etcd/auth.h"
#include "etcd/import.h"
#include "etcd/messages.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    TRANSACTION_SIZE = 512 * 1024,
    TRANSACTION_COUNT = 4096,
    CHUNK_SIZE = 512 * 1024, /* An argument is limited, but an event or a revision is not. */
    RETRY_MS = 50,
    NOTE_US = 1000 * 1000,
    SHOW_US = 10 * 1000 * 1000,
    STALL_US = 30 * 1000 * 1000,
    NUMBER_SIZE = 24,
};

static uint64_t now_us(const struct etcd_follower *follower)
{
    return io_clock_us(follower->migration->io);
}

void etcd_follower_done(struct etcd_follower *follower)
{
    etcd_source_disconnect(&follower->source);
    buf_done(&follower->requests);
    buf_done(&follower->events);
    follower->request_count = 0;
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

static bool fail_taken_over(struct etcd_follower *follower)
{
    return etcd_follower_fail(follower, SETBACK_TAKEN_OVER,
                              "a cut-over or another kvapp migrate has taken over");
}

static bool fail_refused(struct etcd_follower *follower, const struct response *reply)
{
    if (response_is_error(reply, "FENCED") || response_is_error(reply, "NOLINK")) {
        return fail_taken_over(follower);
    }
    const bool is_temporary = error_is_transient(reply) || response_is_error(reply, "POSITION");
    return etcd_follower_fail(
        follower, is_temporary ? SETBACK_TEMPORARY : SETBACK_FINAL,
        "the cluster refused a write: %.*s%s", SHOWN(reply->text),
        response_is_error(reply, "OOM") ? " Raise maxmemory, and run this again" : "");
}

const char *etcd_follower_problem(struct etcd_follower *follower)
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

/* ---- positions ---- */

struct position {
    bool is_of_source;
    bool is_complete;
    int64_t revision;
};

static struct position position_of(const struct etcd_follower *follower)
{
    char id[NUMBER_SIZE];
    struct slice text = slice_of_string(follower->link.position);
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
    char revision[NUMBER_SIZE];
    (void)snprintf(revision, sizeof revision, "%" PRId64, follower->revision);
    request_begin(&follower->requests, 3 + (message.size + CHUNK_SIZE - 1) / CHUNK_SIZE);
    request_add(&follower->requests, slice_of_string("KV.ETCDIMPORT"));
    request_add(&follower->requests, slice_of_string(action));
    request_add(&follower->requests, slice_of_string(revision));
    for (struct reader rest = reader_of(message); rest.left > 0;) {
        request_add(&follower->requests,
                    reader_bytes(&rest, rest.left < CHUNK_SIZE ? rest.left : CHUNK_SIZE));
    }
    follower->request_count++;
}

/* An earlier attempt with an unknown outcome may already have advanced the link. */
static bool was_committed(const struct response *reply, const char *position)
{
    struct slice text = reply->text;
    (void)text_split(&text, '\'');
    return response_is_error(reply, "POSITION") &&
           slice_equal(text_split(&text, '\''), slice_of_string(position));
}

static bool try_transaction(struct etcd_follower *follower, const char *position)
{
    struct target *target = &follower->migration->target;
    struct channel *channel = &target->channel;
    const struct target_link *link = &follower->link;
    if (!channel_is_up(channel) && !target_connect(target)) {
        return etcd_follower_lose_target(follower);
    }
    request_put(&channel->out, WORDS("MULTI"));
    request_put(&channel->out,
                WORDS("KV.FOLLOW", "AT", link->name, link->epoch, link->position, position));
    buf_append_slice(&channel->out, buf_slice(&follower->requests));
    request_put(&channel->out, WORDS("EXEC"));
    struct response reply = {0};
    for (size_t i = 0; i < follower->request_count + 3; i++) {
        if (!channel_read(channel, &reply)) {
            return etcd_follower_lose_target(follower);
        }
        if (reply.type == '-') {
            (void)fail_refused(follower, &reply);
            channel_close(channel);
            return false;
        }
    }
    for (size_t i = 0; i <= follower->request_count; i++) {
        const struct response result = response_next(&reply);
        if (result.type != '+') {
            return was_committed(&result, position) || fail_refused(follower, &result);
        }
    }
    return true;
}

/* `suffix` is empty, or the number of keys in an incomplete copy. */
static bool commit(struct etcd_follower *follower, const char *suffix)
{
    const struct channel *channel = &follower->migration->target.channel;
    const uint64_t until_us = now_us(follower) + channel->timeout_ms * 1000ULL;
    char position[TARGET_TEXT_SIZE];
    (void)snprintf(position, sizeof position, "%" PRIx64 " %" PRId64 "%s",
                   follower->source.cluster_id, follower->revision, suffix);
    while (!try_transaction(follower, position)) {
        if (follower->setback != SETBACK_TEMPORARY || now_us(follower) > until_us ||
            !channel_sleep(channel->io, RETRY_MS)) {
            return false;
        }
    }
    follower->setback = SETBACK_AT_SOURCE;
    memcpy(follower->link.position, position, sizeof position);
    buf_clear(&follower->requests);
    follower->request_count = 0;
    return true;
}

bool etcd_follower_commit(struct etcd_follower *follower)
{
    return commit(follower, "");
}

/* Tells the cluster the lag. Also notices a takeover while etcd is idle. */
static bool note(struct etcd_follower *follower, const char *phase)
{
    const int64_t lag = follower->source.revision - follower->revision;
    struct response reply;
    follower->noted_us = now_us(follower);
    if (!target_note(&follower->migration->target, &follower->link, phase,
                     lag > 0 ? (uint64_t)lag : 0, &reply)) {
        return etcd_follower_lose_target(follower);
    }
    return reply.type != '-' || fail_refused(follower, &reply);
}

static bool is_time_to_show(struct etcd_follower *follower)
{
    const bool is_due = now_us(follower) - follower->shown_us >= SHOW_US;
    follower->shown_us = is_due ? now_us(follower) : follower->shown_us;
    return is_due;
}

/* ---- users ---- */

void etcd_say_users_without_password(struct slice message)
{
    struct buf names = {0};
    bool has_password = false;
    struct reader reader = reader_of(message);
    for (struct slice user; next_repeated(&reader, IMPORT_USER, &user);) {
        if (protobuf_bytes(user, IMPORT_PASSWORD_HASH).size > 0) {
            has_password = true;
        } else {
            buf_put_u8(&names, ' ');
            escape_text(protobuf_bytes(user, IMPORT_NAME), &names);
        }
    }
    if (names.size > 0) {
        migrate_say("etcd does not reveal passwords. Unless they log in with certificates, these "
                    "users need `etcdctl user passwd` at kvapp:%.*s",
                    SHOWN(names));
    }
    if (!has_password && protobuf_number(message, IMPORT_ENABLES_AUTH) != 0) {
        migrate_say("No user has a password at first, so root needs its client certificate at "
                    "kvapp, too.");
    }
    buf_done(&names);
}

static bool has_root(struct slice message)
{
    struct reader reader = reader_of(message);
    for (struct slice user; next_repeated(&reader, IMPORT_USER, &user);) {
        if (slice_equal(protobuf_bytes(user, IMPORT_NAME), AUTH_ROOT)) {
            return auth_has_role(user, AUTH_ROOT);
        }
    }
    return false;
}

bool etcd_follower_check_users(struct etcd_follower *follower, struct slice message)
{
    struct target_keyspace keyspace = {0};
    if (!etcd_follower_read_keyspace(follower, &keyspace)) {
        return false;
    }
    return !keyspace.is_auth_enabled || has_root(message) ||
           etcd_follower_fail(
               follower, SETBACK_FINAL,
               "the cluster has auth enabled, but etcd has no user root with the role root; add "
               "that user in etcd, or run `etcdctl auth disable` at kvapp");
}

bool etcd_follower_queue_users(struct etcd_follower *follower)
{
    struct buf message = {0};
    const bool is_read = etcd_source_put_users(&follower->source, &message) &&
                         etcd_follower_check_users(follower, buf_slice(&message));
    if (is_read) {
        protobuf_put_head(&message, IMPORT_SECRET, AUTH_SECRET_SIZE);
        for (size_t i = 0; i < AUTH_SECRET_SIZE / sizeof(uint64_t); i++) {
            buf_put_u64(&message, io_random(follower->migration->io));
        }
        etcd_follower_queue(follower, "USERS", buf_slice(&message));
        etcd_say_users_without_password(buf_slice(&message));
    }
    buf_done(&message);
    return is_read;
}

/* ---- starting ---- */

bool etcd_follower_read_keyspace(struct etcd_follower *follower,
                                 struct target_keyspace *ret_keyspace)
{
    struct response reply;
    if (!target_demand(&follower->migration->target, WORDS("KV.ETCDINFO"), &reply)) {
        return etcd_follower_lose_target(follower);
    }
    ret_keyspace->revision = response_next(&reply).number;
    ret_keyspace->keys = (uint64_t)response_next(&reply).number;
    ret_keyspace->users_and_roles = (uint64_t)response_next(&reply).number;
    ret_keyspace->is_auth_enabled = response_next(&reply).number != 0;
    struct reader receipt = reader_of(response_next(&reply).text);
    ret_keyspace->receipt.cluster_id = reader_u64(&receipt);
    ret_keyspace->receipt.revision = (int64_t)reader_u64(&receipt);
    ret_keyspace->receipt.fence = reader_u64(&receipt);
    return true;
}

static bool fail_ahead(struct etcd_follower *follower, int64_t revision)
{
    /* Only a restore or recovery moves the revision without the link's position. */
    const struct position position = position_of(follower);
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
                              ", but revisions never go back; migrate into a new cluster",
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

bool etcd_follower_check_target(struct etcd_follower *follower)
{
    const bool replaces = follower->migration->replaces;
    const struct target_link *link = &follower->link;
    if (!target_find(&follower->migration->target, &follower->link)) {
        return etcd_follower_lose_target(follower);
    }
    if (!replaces && link->position[0] != '\0' && !position_of(follower).is_of_source) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "the cluster follows another etcd, %s; --replace starts over",
                                  link->source);
    }
    if (!replaces && link->error[0] != '\0') {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "an earlier write failed (%s); --replace starts over",
                                  link->error);
    }
    return check_keyspace(follower, replaces || link->epoch[0] != '\0');
}

bool etcd_follower_start(struct etcd_follower *follower)
{
    struct migration *migration = follower->migration;
    struct target_link *link = &follower->link;
    const bool is_new = link->epoch[0] == '\0';
    (void)snprintf(link->source, sizeof link->source, "%.255s", migration->url.shown);
    if (!target_start(&migration->target, link, migration->replaces)) {
        return etcd_follower_lose_target(follower);
    }
    /* Clients could still write until the link was created. */
    if (is_new && !check_keyspace(follower, migration->replaces)) {
        (void)target_stop(&migration->target, link->name);
        return false;
    }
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

static bool commit_loaded(struct etcd_follower *follower, uint64_t keys)
{
    char suffix[NUMBER_SIZE];
    (void)snprintf(suffix, sizeof suffix, " %" PRIu64, keys);
    etcd_follower_queue(follower, "LOAD", buf_slice(&follower->events));
    buf_clear(&follower->events);
    return commit(follower, suffix) &&
           (now_us(follower) - follower->noted_us < NOTE_US ||
            (etcd_source_probe(&follower->source, 0) && note(follower, "copying")));
}

static bool load_keys(struct etcd_follower *follower, struct etcd_scan *scan)
{
    for (uint64_t keys = 0;; keys++) {
        struct slice key_value;
        if (!etcd_source_scan(&follower->source, scan, &key_value)) {
            return false;
        }
        if (key_value.size == 0) {
            return commit_loaded(follower, keys);
        }
        if (follower->events.size >= TRANSACTION_SIZE) {
            if (!commit_loaded(follower, keys)) {
                return false;
            }
            if (is_time_to_show(follower)) {
                migrate_say("Copied %" PRIu64 " of %" PRIu64 " keys.", keys, scan->count);
            }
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
        etcd_follower_queue_users(follower) && commit(follower, " 0") && load_keys(follower, &scan);
    etcd_scan_done(&scan);
    if (is_loaded && !has_previous) {
        etcd_follower_queue(follower, "OPEN", slice_of(NULL, 0));
    }
    return is_loaded && etcd_follower_commit(follower);
}

bool etcd_follower_resume(struct etcd_follower *follower)
{
    struct target_link stored = follower->link;
    if (!target_find(&follower->migration->target, &stored)) {
        return etcd_follower_lose_target(follower);
    }
    if (strcmp(stored.epoch, follower->link.epoch) != 0) {
        return fail_taken_over(follower);
    }
    follower->link = stored;
    /* Reread etcd's revision: the previous follower may have copied newer writes meanwhile. */
    if (!etcd_source_probe(&follower->source, 0)) {
        return false;
    }
    const struct position position = position_of(follower);
    if (stored.position[0] != '\0' &&
        (!position.is_of_source || position.revision > follower->source.revision)) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "this etcd does not continue what the cluster has copied: it was "
                                  "replaced or restored; use --replace or a new cluster");
    }
    /* A watch that starts at the compacted revision may lack its deletes, so that is too late. */
    follower->revision = position.revision;
    if (position.is_complete && etcd_source_probe(&follower->source, position.revision)) {
        migrate_say("Resuming after revision %" PRId64 ".", position.revision);
    } else if (position.is_complete && !etcd_source_has_compacted(&follower->source)) {
        return false;
    } else {
        if (position.is_complete) {
            migrate_say("etcd has compacted revision %" PRId64 ", so a new copy is needed.",
                        position.revision);
        }
        if (!copy(follower) || !etcd_source_probe(&follower->source, follower->revision)) {
            return false;
        }
    }
    follower->moved_us = follower->shown_us = now_us(follower);
    follower->noted_us = 0;
    return etcd_source_watch(&follower->source, follower->revision + 1);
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

/* Commits the revisions that have arrived, as far as they fit a transaction. */
static bool step(struct etcd_follower *follower)
{
    for (bool waits = true;
         follower->requests.size < TRANSACTION_SIZE && follower->request_count < TRANSACTION_COUNT;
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
    return follower->request_count == 0 || etcd_follower_commit(follower);
}

static bool report(struct etcd_follower *follower, const char *phase)
{
    if (!etcd_source_probe(&follower->source, 0) || !note(follower, phase)) {
        return false;
    }
    const int64_t lag = follower->source.revision - follower->revision;
    if (lag <= 0) {
        follower->moved_us = now_us(follower);
    } else if (is_time_to_show(follower)) {
        migrate_say("At revision %" PRId64 ", %" PRId64 " behind etcd.", follower->revision, lag);
    }
    return now_us(follower) - follower->moved_us < STALL_US ||
           etcd_follower_fail(follower, SETBACK_TEMPORARY, "the watch on etcd has stalled");
}

bool etcd_follower_advance(struct etcd_follower *follower, int64_t revision, const char *phase)
{
    while (follower->revision < revision) {
        if (!step(follower) ||
            (now_us(follower) - follower->noted_us >= NOTE_US && !report(follower, phase))) {
            return false;
        }
    }
    return true;
}

bool etcd_follower_catch_up(struct etcd_follower *follower, const char *phase)
{
    return etcd_source_probe(&follower->source, 0) &&
           etcd_follower_advance(follower, follower->source.revision, phase);
}
