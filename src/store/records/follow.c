#include "store/records/follow.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/kv/etcd_databases.h"
#include "store/records/link_losses.h"
#include "store/slots/split.h"

#include <stdio.h>

enum { RECORD_SIZE_MAX = 2048, ALL_KEYSPACES = FOLLOWED_REDIS | FOLLOWED_ETCD };

static const char fenced_error[] = "FENCED another program has taken over this link";
static const char no_link_error[] = "NOLINK the cluster does not follow this source";

/* ---- KV.FOLLOW ---- */

static bool parse_text(struct store *store, struct reader *arguments, char text[LINK_TEXT_SIZE])
{
    const struct slice argument = reader_sized(arguments);
    link_set_text(text, argument);
    return slice_equal(argument, slice_of_string(text)) ||
           fail(store, "ERR names and positions are at most 255 printable ASCII characters");
}

/* Reads "link epoch". */
static bool parse_own_link(struct store *store, struct reader *arguments, struct source_link *link)
{
    char name[LINK_TEXT_SIZE];
    int64_t epoch;
    if (!parse_text(store, arguments, name) ||
        !parse_integer(store, reader_sized(arguments), &epoch)) {
        return false;
    }
    if (!link_find(&store->map, name, link)) {
        return fail(store, no_link_error);
    }
    return link->epoch == (uint64_t)epoch || fail(store, fenced_error);
}

static size_t count_links(const struct map *map)
{
    return links_count(map, ALL_KEYSPACES, NULL);
}

/* An empty source removes the record. */
static void record_takeover(struct map *map, const char *link, const char *source)
{
    char name[sizeof RECORD_TAKEOVER + LINK_TEXT_SIZE];
    (void)snprintf(name, sizeof name, RECORD_TAKEOVER "%s", link);
    link_record(map, "", slice_of_string(name), slice_of_string(source));
}

/* A keyspace that follows again no longer competes with its old source. */
static void forget_old_source(struct map *map, const struct source_link *link)
{
    record_takeover(map, link->name, "");
    if (link->keyspace == FOLLOWED_ETCD) {
        features_databases()->release_leases(map);
    }
}

static bool start(struct store *store, struct reader *arguments)
{
    struct source_link link = {0};
    struct source_link old;
    if (store->notes != NULL) { /* A fork does not know the entry's revision, which is the epoch. */
        return fail(store, "ERR KV.FOLLOW START cannot be in a transaction with a script");
    }
    if (!parse_text(store, arguments, link.name)) {
        return false;
    }
    const struct slice keyspace = reader_sized(arguments);
    link.keyspace = slice_is_word(keyspace, "etcd") ? FOLLOWED_ETCD : FOLLOWED_REDIS;
    link_set_text(link.source, reader_sized(arguments));
    const size_t count = reader_count_sized(*arguments);
    const bool has_option = count % 2 == 1;
    const struct slice option = has_option ? reader_sized(arguments) : slice_of(NULL, 0);
    const bool resets = slice_is_word(option, "reset");
    const bool must_exist = store->is_newest && slice_is_word(option, "existing");
    if (link.name[0] == '\0' || (has_option && !resets && !must_exist) ||
        (link.keyspace == FOLLOWED_REDIS && !slice_is_word(keyspace, "redis"))) {
        return fail_syntax(store);
    }
    int64_t seen_epoch = 0;
    if (count >= 2 && !(slice_is_word(reader_sized(arguments), "after")
                            ? parse_integer(store, reader_sized(arguments), &seen_epoch)
                            : fail_syntax(store))) {
        return false;
    }
    if (link.keyspace == FOLLOWED_ETCD && features_databases() == NULL) {
        return fail(store, "ERR this build has no etcd keyspace");
    }
    /* A split waits for links that its child cannot inherit. Older programs miss the child. */
    const bool knows_splits =
        store->is_newest && ((link.keyspace | store->map.followed) & FOLLOWED_REDIS) != 0;
    if (store->map.shard.phase != SPLIT_NONE && !knows_splits) {
        return fail(store, "ERR this shard is being split: wait for that, or run `kvapp client "
                           "shard cancel`");
    }
    const bool exists = link_find(&store->map, link.name, &old);
    if (!exists && must_exist) {
        return fail(store, no_link_error);
    }
    if (exists && old.keyspace != link.keyspace) {
        return fail(store, "ERR this link belongs to the other keyspace");
    }
    if (count >= 2 && (exists ? old.epoch : 0) != (uint64_t)seen_epoch) {
        return fail(store, fenced_error);
    }
    if (!exists && count_links(&store->map) >= LINKS_COUNT_MAX) {
        return fail_with(store, "ERR a cluster follows at most %d sources", LINKS_COUNT_MAX);
    }
    if (exists && !resets) {
        memcpy(link.position, old.position, sizeof link.position);
        memcpy(link.error, old.error, sizeof link.error);
    }
    if (!exists && store->is_newest) {
        forget_old_source(&store->map, &link);
    }
    link.epoch = store->map.revision;
    link.noted_ms = store->map.time_ms;
    link_store(&store->map, &link);
    reply_put_integer(&store->page, (int64_t)link.epoch);
    return true;
}

static void pass_records(struct map *map, const char *from, const char *to)
{
    struct buf name = {0};
    struct buf value = {0};
    while (link_next_record(map, from, &name, &value)) {
        if (link_passes_record(buf_slice(&name))) {
            link_record(map, to, buf_slice(&name), buf_slice(&value));
        }
    }
    buf_done(&name);
    buf_done(&value);
}

static bool branch(struct store *store, struct reader *arguments)
{
    struct source_link parent;
    if (!parse_own_link(store, arguments, &parent)) {
        return false;
    }
    struct source_link link = parent;
    if (!parse_text(store, arguments, link.name) || !parse_text(store, arguments, link.position)) {
        return false;
    }
    if (link.name[0] == '\0' || link.keyspace != FOLLOWED_REDIS) {
        return fail_syntax(store);
    }
    const bool is_new = !link_find(&store->map, link.name, &(struct source_link){0});
    if (is_new && count_links(&store->map) >= LINKS_COUNT_MAX) {
        return fail_with(store, "ERR a cluster follows at most %d sources", LINKS_COUNT_MAX);
    }
    if (is_new) {
        link_store(&store->map, &link);
        pass_records(&store->map, parent.name, link.name);
    }
    reply_put_integer(&store->page, is_new);
    return true;
}

/* The source's slots and rules decide which link a key belongs to. */
struct link_keys {
    const uint8_t *slots;
    struct pins pins;
};

static bool is_of_link(const struct map *map, struct slice key, const void *context)
{
    const struct link_keys *keys = context;
    const unsigned slot = key_is_local(key) ? SLOT_OF_FIRST_SHARD : pins_slot(&keys->pins, key);
    return ((keys->slots[slot / 8] >> slot % 8 & 1) != 0 || MUTATION(sweep_all_slots)) &&
           !changes_is_stream(map, 0, key);
}

static bool sweep(struct store *store, struct reader *arguments)
{
    struct source_link link;
    if (!parse_own_link(store, arguments, &link)) {
        return false;
    }
    const struct slice slots = reader_sized(arguments);
    struct link_keys keys = {.slots = slots.data};
    if (slots.size < FOLLOWED_SLOTS_SIZE ||
        !pins_decode(slice_after(slots, FOLLOWED_SLOTS_SIZE), &keys.pins) ||
        link.keyspace != FOLLOWED_REDIS) {
        return fail_syntax(store);
    }
    if (strcmp(link.position, POSITION_NOTHING_COPIED) != 0) {
        return fail_with(store, "POSITION the link is at '%s'", link.position);
    }
    struct buf next = {0};
    if (split_sweep_keys(&store->map, reader_sized(arguments), is_of_link, &keys, &next)) {
        reply_put_bytes(&store->page, buf_slice(&next));
    } else {
        reply_put_null(&store->page);
    }
    buf_done(&next);
    return true;
}

static bool advance(struct store *store, struct reader *arguments)
{
    struct source_link link;
    if (!parse_own_link(store, arguments, &link)) {
        return false;
    }
    if (link.error[0] != '\0') {
        return fail_with(store, "BROKEN a write of the source has failed: %s", link.error);
    }
    if (!slice_equal(reader_sized(arguments), slice_of_string(link.position)) &&
        !MUTATION(accept_any_position)) {
        return fail_with(store, "POSITION the link is at '%s'", link.position);
    }
    if (!parse_text(store, arguments, link.position)) {
        return false;
    }
    link_store(&store->map, &link);
    memcpy(store->following.link, link.name, sizeof link.name);
    reply_put_ok(&store->page);
    return true;
}

static void note(struct store *store, struct reader *arguments)
{
    struct source_link link;
    int64_t lag;
    if (parse_own_link(store, arguments, &link) && parse_text(store, arguments, link.phase) &&
        parse_count(store, reader_sized(arguments), 0, "ERR the lag is out of range", &lag)) {
        link.lag = (uint64_t)lag;
        link.noted_ms = store->map.time_ms;
        link_store(&store->map, &link);
        reply_put_ok(&store->page);
    }
}

static void record(struct store *store, struct reader *arguments)
{
    char link[LINK_TEXT_SIZE];
    if (!parse_text(store, arguments, link)) {
        return;
    }
    const struct slice name = reader_sized(arguments);
    const struct slice value = reader_sized(arguments);
    const bool needs_link = link[0] != '\0' || !store->is_newer;
    if (needs_link && !link_find(&store->map, link, &(struct source_link){0})) {
        (void)fail(store, no_link_error);
    } else if (name.size == 0 || name.size > RECORD_SIZE_MAX || value.size > RECORD_SIZE_MAX) {
        (void)fail_with(store, "ERR a record needs a name; it and the value have at most %d bytes",
                        RECORD_SIZE_MAX);
    } else {
        link_record(&store->map, link, name, value);
        reply_put_ok(&store->page);
    }
}

enum removal { REMOVAL_CUT_OVER, REMOVAL_TAKEOVER, REMOVAL_ABANDON };

/* Makes revisions continue above those of the first site. */
static void promote(struct store *store, const struct source_link *link, uint64_t last_revision,
                    enum removal removal)
{
    const uint64_t revision =
        unused_revision(&store->map, MUTATION(keep_revision) ? 0 : last_revision);
    if (link->keyspace == FOLLOWED_REDIS) {
        store->revision_min = revision;
    } else if (removal != REMOVAL_CUT_OVER) {
        features_databases()->skip_revisions(&store->map, (int64_t)revision);
    }
    /* A link without a position only blocks writes. */
    if (store->is_newest && removal == REMOVAL_TAKEOVER && link->position[0] != '\0') {
        record_takeover(&store->map, link->name, link->source);
    }
}

/* A NULL name stands for all links. */
static bool is_named(const struct source_link *link, struct slice name)
{
    return name.data == NULL || slice_equal(name, slice_of_string(link->name));
}

/* Removes the links of these keyspaces that have the name. */
static void remove_links(struct store *store, unsigned keyspaces, struct slice name,
                         enum removal removal)
{
    const unsigned followed = store->map.followed;
    int64_t count = 0;
    for (struct source_link link = {0}; link_next(&store->map, &link);) {
        uint64_t last_revision = 0;
        if ((link.keyspace & keyspaces) == 0 || !is_named(&link, name)) {
            continue;
        }
        if (link_find_number(&store->map, link.name, LINK_RECORD_SITE, &last_revision)) {
            promote(store, &link, last_revision, removal);
        } else if (store->is_newest && removal == REMOVAL_CUT_OVER &&
                   link.keyspace == FOLLOWED_ETCD) {
            features_databases()->hold_leases(&store->map);
        }
        link_remove(&store->map, link.name);
        count++;
    }
    if ((followed & ~store->map.followed & FOLLOWED_ETCD) != 0) {
        features_databases()->end_import(&store->map);
    }
    reply_put_integer(&store->page, count);
}

/* A link has no position before its copy begins. The link of a fence, whose source is no URL, and
 * that of a forced rollback never get one: they only block writes to the cluster's own data. */
static bool lacks_copy(const struct source_link *link)
{
    return link->position[0] != '\0' ? link_position_is_partial(link->keyspace, link->position)
                                     : strstr(link->source, "://") != NULL &&
                                           strcmp(link->phase, LINK_PHASE_DIVERGED) != 0;
}

static bool stop(struct store *store, struct slice name)
{
    for (struct source_link link = {0}; store->is_newest && link_next(&store->map, &link);) {
        if (is_named(&link, name) && lacks_copy(&link)) {
            return fail(store, "PARTIAL the copy is incomplete: run kvapp migrate until it has "
                               "caught up, or keep the partial data with KV.FOLLOW ABANDON");
        }
    }
    if (!link_losses_allow_removal(store, ALL_KEYSPACES, name)) {
        return false;
    }
    remove_links(store, ALL_KEYSPACES, name, REMOVAL_TAKEOVER);
    return true;
}

static void release(struct store *store, struct reader *arguments)
{
    const struct etcd_databases *etcd = features_databases();
    if (etcd != NULL && arguments->left == 0) {
        etcd->release_leases(&store->map);
    }
    while (etcd != NULL && arguments->left > 0) {
        etcd->release_lease(&store->map, reader_sized(arguments));
    }
    reply_put_ok(&store->page);
}

/* A link may have begun a new copy since the cut-over has drained it. */
static bool are_whole(const struct map *map, unsigned keyspaces)
{
    for (struct source_link link = {0}; link_next(map, &link);) {
        if ((link.keyspace & keyspaces) != 0 &&
            (link_position_is_partial(link.keyspace, link.position) || link_is_broken(&link))) {
            return false;
        }
    }
    return true;
}

static void finish(struct store *store, struct reader *arguments)
{
    char name[LINK_TEXT_SIZE];
    struct source_link link = {0};
    int64_t intent;
    uint64_t recorded = 0;
    if (!parse_text(store, arguments, name) ||
        !parse_integer(store, reader_sized(arguments), &intent)) {
        return;
    }
    const bool is_all = arguments->left > 0;
    if (is_all && !slice_is_word(reader_sized(arguments), "all")) {
        (void)fail_syntax(store);
        return;
    }
    const bool is_intended = link_find(&store->map, name, &link) &&
                             link_find_number(&store->map, name, LINK_RECORD_FENCED, &recorded) &&
                             recorded != 0 && recorded == (uint64_t)intent;
    const unsigned keyspaces = is_all ? ALL_KEYSPACES : link.keyspace;
    if (is_intended && !link_losses_allow_removal(store, keyspaces, slice_of(NULL, 0))) {
        return;
    }
    remove_links(store, is_intended && are_whole(&store->map, keyspaces) ? keyspaces : 0,
                 slice_of(NULL, 0), REMOVAL_CUT_OVER);
}

static void execute_follow(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice action = reader_sized(arguments);
    const size_t count = reader_count_sized(*arguments);
    if (slice_is_word(action, "at")) {
        const bool is_followed = count == 4 ? advance(store, arguments) : fail_syntax(store);
        store->following.state = is_followed ? ENTRY_FOLLOWED : ENTRY_FENCED;
        store->map.keeps_expired = is_followed;
    } else if (slice_is_word(action, "start") && count >= 3 &&
               count <= (store->is_newest ? 6 : 4)) {
        (void)start(store, arguments);
    } else if (slice_is_word(action, "branch") && count == 4 && store->is_newest) {
        (void)branch(store, arguments);
    } else if (slice_is_word(action, "sweep") && count == 4 && store->is_newest) {
        (void)sweep(store, arguments);
    } else if (slice_is_word(action, "note") && count == 4) {
        note(store, arguments);
    } else if (slice_is_word(action, "record") && count == 3 && executor_has_work_limit(store)) {
        record(store, arguments);
    } else if (slice_is_word(action, "finish") && (count == 2 || count == 3) &&
               executor_has_work_limit(store)) {
        finish(store, arguments);
    } else if (slice_is_word(action, "stop") && count <= 1) {
        (void)stop(store, count == 0 ? slice_of(NULL, 0) : reader_sized(arguments));
    } else if (slice_is_word(action, "abandon") && count <= 1 && store->is_newest) {
        remove_links(store, ALL_KEYSPACES, count == 0 ? slice_of(NULL, 0) : reader_sized(arguments),
                     REMOVAL_ABANDON);
    } else if (slice_is_word(action, "release") && store->is_newest) {
        release(store, arguments);
    } else {
        (void)fail_syntax(store);
    }
}

/* ---- KV.FOLLOWING ---- */

static void put_text(struct buf *out, const char *name, const char *text)
{
    reply_put_bytes(out, slice_of_string(name));
    reply_put_bytes(out, slice_of_string(text));
}

static void put_number(struct buf *out, const char *name, uint64_t number)
{
    reply_put_bytes(out, slice_of_string(name));
    reply_put_integer(out, (int64_t)number);
}

static void list_records(struct store *store, struct reader *arguments)
{
    char link[LINK_TEXT_SIZE];
    if (!parse_text(store, arguments, link)) {
        return;
    }
    struct buf name = {0};
    struct buf value = {0};
    size_t count = 0;
    const size_t at = reply_open(store, VALUE_MAP);
    for (; link_next_record(&store->map, link, &name, &value); count++) {
        reply_put_bytes(&store->page, buf_slice(&name));
        reply_put_bytes(&store->page, buf_slice(&value));
    }
    reply_close(store, at, count);
    buf_done(&name);
    buf_done(&value);
}

static void execute_following(struct store *store, struct reader *arguments, struct reply *)
{
    enum { FIELDS = 9 };
    struct buf *out = &store->page;
    if (arguments->left > 0) {
        list_records(store, arguments);
        return;
    }
    (void)reply_put_many(out, VALUE_ARRAY, count_links(&store->map));
    for (struct source_link link = {0}; link_next(&store->map, &link);) {
        (void)reply_put_many(out, VALUE_MAP, FIELDS);
        put_text(out, "link", link.name);
        put_text(out, "keyspace", link.keyspace == FOLLOWED_ETCD ? "etcd" : "redis");
        put_text(out, "source", link.source);
        put_number(out, "epoch", link.epoch);
        put_text(out, "position", link.position);
        put_text(out, "phase", link.phase);
        put_number(out, "lag", link.lag);
        put_number(out, "noted-at", link.noted_ms);
        put_text(out, "error", link.error);
    }
}

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("kv.follow"),
     .number = FOLLOW_NUMBER,
     .newer = {.number = 2903},
     .newest = {.number = 2904, .level = 12},
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.5",
     .complexity = "O(1) for AT and NOTE, otherwise O(N) for N links",
     .summary = "Starts, advances or stops following a source, for kvapp migrate",
     .syntax =
         "{START {link {REDIS | ETCD} source [RESET | EXISTING] [AFTER epoch:integer]} | BRANCH "
         "{link epoch:integer name "
         "position} | SWEEP {link epoch:integer slots cursor} | AT {link epoch:integer expected "
         "position} | NOTE {link epoch:integer phase lag:integer} | RECORD {link name value} "
         "| FINISH {link intent:integer [ALL]} | STOP [link] | ABANDON [link] | "
         "RELEASE [lease...]}",
     .execute = ON_SERVER(execute_follow)},
    {.name = WITH_DEFAULTS("kv.following"),
     .number = 2902,
     .arity = -1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.5",
     .complexity = "O(N) for N links",
     .summary = "Lists the sources that the cluster follows, with their positions",
     .syntax = "[link]",
     .execute = ON_SERVER(execute_following)},
    {.name = WITH_DEFAULTS("kv.losses"),
     .number = 2910,
     .level = LINK_LOSSES_LEVEL,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.9",
     .complexity = "O(N) for N losses",
     .summary = "Lists what a migration or a standby site has not copied unchanged",
     .execute = ON_SERVER(link_losses_execute_list)},
    {.name = WITH_DEFAULTS("kv.skiplosses"),
     .number = 2911,
     .level = LINK_LOSSES_LEVEL,
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.9",
     .complexity = "O(N*M) for N losses and M names",
     .summary = "Accepts losses by name, so that a cut-over or a takeover can proceed",
     .syntax = "name...",
     .execute = ON_SERVER(link_losses_execute_skip)},
};

const struct command_rows follow_rows = COMMAND_ROWS(rows);
