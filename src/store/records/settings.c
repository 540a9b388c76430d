#include "store/records/settings.h"

#include "base/slots.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/feature.h"
#include "store/records/users.h"
#include "store/slots/ownership.h"
#include "store/users/user.h"

#include <stdio.h>

enum {
    SETTING_NOTIFY = SETTINGS,
    SETTING_PASSWORD,
};

const char setting_notify_name[] = "notify-keyspace-events";
const char setting_password_name[] = "requirepass";

/* Sessions store this reply, so it keeps the text of older releases, without o and c. */
static const char wrong_class[] = "Invalid event class character. Use 'Ag$lshzxeKEtdn'.";

/* ---- names and values ---- */

const char *cluster_setting_name(size_t id)
{
    return id == SETTING_NOTIFY     ? setting_notify_name
           : id == SETTING_PASSWORD ? setting_password_name
                                    : setting_name((enum setting_id)id);
}

size_t cluster_setting_find(struct slice name)
{
    size_t id = 0;
    while (id < CLUSTER_SETTINGS && !slice_is_word(name, cluster_setting_name(id))) {
        id++;
    }
    return id;
}

bool names_compatibility(struct reader pairs)
{
    for (; pairs.left > 0 && !pairs.failed; (void)reader_sized(&pairs)) {
        if (setting_level(reader_sized(&pairs)) == LEVEL_REDIS_8) {
            return true;
        }
    }
    return false;
}

static bool has_overwrite_class(struct slice letters)
{
    uint32_t classes = 0;
    return event_classes_parse(letters, &classes) &&
           (classes & (EVENT_OVERWRITTEN | EVENT_TYPE_CHANGED)) != 0;
}

/* Takes the arguments of KV.SHARD. store/slots/shared_items.h describes the page of USERS. */
static bool shard_sets_newest(struct reader arguments)
{
    const struct slice word = reader_sized(&arguments);
    if (!slice_is_word(word, "users")) {
        return slice_is_word(word, "direct");
    }
    (void)reader_sized(&arguments); /* version */
    (void)reader_sized(&arguments); /* after */
    struct reader page = reader_of(reader_sized(&arguments));
    (void)reader_u8(&page);
    bool sets = false;
    while (!sets && page.left > 0 && !page.failed) {
        const struct slice name = reader_sized(&page);
        const struct slice value = reader_sized(&page);
        sets = slice_has_prefix(name, slice_of_string("s"))
                   ? setting_item_level(slice_after(name, 1)) > LEVEL_REDIS_8
                   : slice_equal_string(name, "n") && has_overwrite_class(value);
    }
    return sets;
}

bool sets_newest_settings(const struct command_row *row, struct reader arguments)
{
    if ((row->flags & ROW_CHANGES_SETTINGS) == 0) {
        return false;
    }
    if (strcmp(row->name, "kv.notify") == 0) {
        return has_overwrite_class(reader_sized(&arguments));
    }
    if (strcmp(row->name, "kv.shard") == 0) {
        return shard_sets_newest(arguments);
    }
    bool sets = false;
    while (!sets && arguments.left > 0 && !arguments.failed) {
        const struct slice name = reader_sized(&arguments);
        const struct slice value = reader_sized(&arguments);
        sets = slice_is_word(name, setting_notify_name) ? has_overwrite_class(value)
                                                        : setting_level(name) > LEVEL_REDIS_8;
    }
    return sets;
}

/* An entry with an older call number failed if it named a newer setting, and must fail again. */
static bool is_too_new(const struct store *store, struct slice name)
{
    const uint32_t known = store->random != 0 ? LEVEL_NEWEST
                           : store->is_newest ? LEVEL_REDIS_8
                           : store->is_newer  ? LEVEL_SEARCH_SETTINGS
                                              : LEVEL_SETTINGS;
    return setting_level(name) > known;
}

static void format_classes(uint32_t classes, char ret_text[SETTING_SIZE_MAX])
{
    struct buf letters = {0};
    event_classes_format(classes, &letters);
    buf_put_u8(&letters, 0);
    (void)snprintf(ret_text, SETTING_SIZE_MAX, "%s", (const char *)letters.data);
    buf_done(&letters);
}

bool cluster_setting_parse(size_t id, struct slice value, char ret_text[SETTING_SIZE_MAX],
                           char ret_problem[SETTING_PROBLEM_SIZE])
{
    struct setting setting;
    uint32_t classes = 0;
    if (id == SETTING_PASSWORD && value.size == 0) {
        (void)snprintf(ret_text, SETTING_SIZE_MAX, "nopass");
    } else if (id == SETTING_PASSWORD) {
        ret_text[0] = '#';
        password_hash(value, ret_text + 1);
    } else if (id == SETTING_NOTIFY) {
        if (!event_classes_parse(value, &classes)) {
            (void)snprintf(ret_problem, SETTING_PROBLEM_SIZE,
                           "Invalid event class character. Use 'Ag$lshzxeKEtdnoc'.");
            return false;
        }
        format_classes(classes, ret_text);
    } else {
        if (!setting_parse((enum setting_id)id, value, &setting, ret_problem)) {
            return false;
        }
        memcpy(ret_text, setting.text, strlen(setting.text) + 1);
    }
    return true;
}

/* Writes the current value as CONFIG GET shows it. */
static void format_value(const struct map *map, size_t id, char ret_text[SETTING_SIZE_MAX])
{
    if (id == SETTING_NOTIFY) {
        format_classes(map->notify, ret_text);
        return;
    }
    (void)snprintf(ret_text, SETTING_SIZE_MAX, "%s",
                   id != SETTING_PASSWORD                  ? map->settings[id].text
                   : users_default_has_rule(map, "nopass") ? ""
                                                           : "(redacted)");
}

/* ---- KV.NOTIFY, KV.CONFIG ---- */

static bool fail_setting(struct store *store, struct slice name, const char *problem)
{
    return fail_with(store, "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s",
                     SLICE_ARGS(name), problem);
}

static bool parse_notify(struct store *store, struct slice letters, uint32_t *ret_classes)
{
    const bool is_known = store->random != 0 || !has_overwrite_class(letters);
    return (is_known && event_classes_parse(letters, ret_classes)) ||
           fail_setting(store, slice_of_string(setting_notify_name), wrong_class);
}

void execute_kv_notify(struct store *store, struct reader *arguments, struct reply *)
{
    if (parse_notify(store, reader_sized(arguments), &store->map.notify)) {
        reply_put_ok(&store->page);
    }
}

/* What one KV.CONFIG sets. */
struct new_settings {
    struct setting values[SETTINGS];
    bool is_named[SETTINGS];
    uint32_t notify;
};

static bool parse_setting(struct store *store, struct slice name, struct slice value,
                          struct new_settings *settings)
{
    char problem[SETTING_PROBLEM_SIZE];
    const enum setting_id id = setting_find(name);
    if (slice_is_word(name, setting_notify_name)) {
        return parse_notify(store, value, &settings->notify);
    }
    if (id == SETTINGS || is_too_new(store, name)) {
        return fail(store, "ERR no setting of the whole cluster has this name");
    }
    if (settings->is_named[id]) {
        return fail_setting(store, name, "duplicate parameter");
    }
    settings->is_named[id] = true;
    return setting_parse(id, value, &settings->values[id], problem) ||
           fail_setting(store, name, problem);
}

/* Returns false after an error; then nothing has changed. */
static bool name_change_stream(struct store *store, const char *name)
{
    const struct change_stream_hooks *hooks = features_change_stream();
    const char *problem =
        hooks == NULL ? "this build has no streams"
        : shard_rules_apply(&store->map) && !stream_name_suits_shards(slice_of_string(name))
            ? LOCAL_STREAM_RULE
            : hooks->refuse_name(&store->map, slice_of_string(name));
    if (problem != NULL) {
        return fail_setting(store, slice_of_string(setting_name(SETTING_CHANGES_STREAM)), problem);
    }
    hooks->will_rename(&store->map, slice_of_string(name));
    return true;
}

void execute_kv_config(struct store *store, struct reader *arguments, struct reply *)
{
    struct new_settings settings = {.notify = store->map.notify};
    if (reader_count_sized(*arguments) % 2 != 0) {
        (void)fail_syntax(store);
        return;
    }
    while (arguments->left > 0) {
        const struct slice name = reader_sized(arguments);
        if (!parse_setting(store, name, reader_sized(arguments), &settings)) {
            return;
        }
    }
    if (settings.is_named[SETTING_CHANGES_STREAM] &&
        !name_change_stream(store, settings.values[SETTING_CHANGES_STREAM].text)) {
        return;
    }
    store->map.notify = settings.notify;
    for (enum setting_id id = 0; id < SETTINGS; id++) {
        if (settings.is_named[id]) {
            setting_store(&store->map, id, &settings.values[id]);
        }
    }
    reply_put_ok(&store->page);
}

/* ---- KV.CONFIGURE ---- */

/* Reads the value of a setting in its canonical form. Returns false after an error. */
static bool read_canonical(struct store *store, size_t id, struct slice value,
                           char ret_text[SETTING_SIZE_MAX])
{
    char problem[SETTING_PROBLEM_SIZE];
    const struct slice name = slice_of_string(cluster_setting_name(id));
    uint32_t classes = 0;
    if (id == SETTING_NOTIFY && !parse_notify(store, value, &classes)) {
        return false;
    }
    if (id != SETTING_PASSWORD) {
        return cluster_setting_parse(id, value, ret_text, problem) ||
               fail_setting(store, name, problem);
    }
    const bool is_hash = value.size == 1 + PASSWORD_HASH_SIZE && value.data[0] == '#';
    if (!is_hash && !slice_equal(value, slice_of_string("nopass"))) {
        return fail_setting(store, name, "argument must be nopass, or # and a SHA-256");
    }
    (void)snprintf(ret_text, SETTING_SIZE_MAX, "%.*s", SLICE_ARGS(value));
    return true;
}

static bool has_value(const struct map *map, size_t id, const char *text)
{
    if (id == SETTING_PASSWORD) {
        return users_default_has_rule(map, text);
    }
    char current[SETTING_SIZE_MAX];
    format_value(map, id, current);
    return strcmp(current, text) == 0;
}

/* Sets a canonical value. Returns false after an error; then nothing has changed. */
static bool set_value(struct store *store, size_t id, const char *text)
{
    struct setting setting;
    char problem[SETTING_PROBLEM_SIZE];
    if (id == SETTING_PASSWORD) {
        return users_set_default_password(store, text);
    }
    if (id == SETTING_NOTIFY) {
        return parse_notify(store, slice_of_string(text), &store->map.notify);
    }
    if (id == SETTING_CHANGES_STREAM && !name_change_stream(store, text)) {
        return false;
    }
    CHECK(setting_parse((enum setting_id)id, slice_of_string(text), &setting, problem));
    setting_store(&store->map, (enum setting_id)id, &setting);
    return true;
}

static void execute_kv_configure(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice word = reader_sized(arguments);
    const size_t id = cluster_setting_find(word);
    char text[SETTING_SIZE_MAX];
    if (id == CLUSTER_SETTINGS || is_too_new(store, word)) {
        (void)fail(store, "ERR no setting of the whole cluster has this name");
        return;
    }
    if (!read_canonical(store, id, reader_sized(arguments), text)) {
        return;
    }
    const char *name = cluster_setting_name(id);
    const bool is_current = has_value(&store->map, id, text);
    if (setting_is_configured(&store->map, name, text)) {
        reply_put_integer(&store->page, is_current ? CONFIGURE_UNCHANGED : CONFIGURE_OVERRIDDEN);
    } else if (is_current || set_value(store, id, text)) {
        setting_note_configured(&store->map, name, text);
        reply_put_integer(&store->page, is_current ? CONFIGURE_UNCHANGED : CONFIGURE_CHANGED);
    }
}

/* ---- KV.SETTINGS ---- */

static void execute_kv_settings(struct store *store, struct reader *, struct reply *)
{
    (void)reply_put_many(&store->page, VALUE_MAP, CLUSTER_SETTINGS);
    for (size_t id = 0; id < CLUSTER_SETTINGS; id++) {
        char text[SETTING_SIZE_MAX];
        format_value(&store->map, id, text);
        reply_put_bytes(&store->page, slice_of_string(cluster_setting_name(id)));
        reply_put_bytes(&store->page, slice_of_string(text));
    }
}

static const struct command_row rows[] = {
    {.name = "kv.configure",
     .number = 2801,
     .newer = {.number = 2803},
     .newest = {.number = 2804, .is_needed = names_compatibility},
     .arity = 3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_SETTINGS | ROW_CHANGES_USERS,
     .group = "server",
     .since = "0.5",
     .complexity = "O(1)",
     .summary = "Applies a server's option to the cluster, unless it has applied this value before",
     .syntax = "parameter value",
     .execute = ON_SERVER(execute_kv_configure)},
    {.name = "kv.settings",
     .number = 2802,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.5",
     .complexity = "O(1)",
     .summary = "Returns the cluster-wide settings",
     .execute = ON_SERVER(execute_kv_settings)},
};

const struct command_rows setting_rows = COMMAND_ROWS(rows);
