#include "store/users/check.h"

#include "base/glob.h"
#include "base/pause.h"

/* ---- commands ---- */

static bool has_first_argument(const struct selector *selector, int command, struct slice argument)
{
    struct reader arguments = reader_of(buf_slice(&selector->first_arguments));
    while (arguments.left > 0) {
        const int number = reader_u16(&arguments);
        const struct slice allowed = reader_sized(&arguments);
        if (number == command && access_is_same_word(allowed, argument)) {
            return true;
        }
    }
    return false;
}

static bool may_run(const struct selector *selector, int command,
                    const struct access_request *request)
{
    if (command == ACCESS_NONE) { /* The server lacks the feature that has the command. */
        return selector->has_later_commands;
    }
    return (request->row->flags & ROW_NO_AUTH) != 0 ||
           command_set_has(&selector->allowed, command) ||
           (request->count > 1 && has_first_argument(selector, command, request->arguments[1]));
}

static bool lacks(const struct selector *selector, const struct access_commands *commands,
                  const char *name)
{
    return !command_set_has(&selector->allowed,
                            access_command_named(commands, slice_of_string(name)));
}

/* KV.CONFIG does what CONFIG SET does, and KV.CONFIGURE also what ACL SETUSER does. Rules that were
 * written for Redis forbid only Redis's commands. */
static bool lacks_config_set(const struct selector *selector,
                             const struct access_commands *commands, const struct command_row *row)
{
    if ((row->flags & ROW_CHANGES_SETTINGS) == 0 || strcmp(row->name, "kv.notify") == 0) {
        return false;
    }
    return lacks(selector, commands, "config|set") ||
           ((row->flags & ROW_CHANGES_USERS) != 0 && lacks(selector, commands, "acl|setuser"));
}

/* ---- keys ---- */

/* Whether a BITFIELD has no part that changes the value. */
static bool bitfield_only_reads(const struct slice *arguments, size_t count)
{
    size_t i = 2;
    while (i < count) {
        const size_t left = count - i;
        if (slice_is_word(arguments[i], "get") && left > 2) {
            i += 3;
        } else if (slice_is_word(arguments[i], "overflow") && left > 1) {
            i += 2;
        } else {
            return false;
        }
    }
    return true;
}

const char *access_key_use(const struct command_row *row, const struct slice *arguments,
                           size_t count, size_t index)
{
    if (arguments != NULL && strcmp(row->name, "bitfield") == 0 &&
        bitfield_only_reads(arguments, count)) {
        return "RO access";
    }
    bool returns = (row->flags & ROW_MAY_RETURN) != 0 && arguments == NULL;
    for (size_t i = 3; (row->flags & ROW_MAY_RETURN) != 0 && i < count; i++) {
        returns = returns || slice_is_word(arguments[i], "get");
    }
    if (row->key_uses[0] == NULL || returns) {
        return (row->flags & ROW_READS) != 0 ? "RO access" : "RW access update";
    }
    return row->key_uses[index > 0 && row->key_uses[1] != NULL ? 1 : 0];
}

/* Returns what the user needs for key number `index`: bits of enum key_permission. */
static unsigned permission_for(const struct access_request *request, size_t index)
{
    const char *use = access_key_use(request->row, request->arguments, request->count, index);
    const bool writes = strstr(use, "update") != NULL || strstr(use, "insert") != NULL ||
                        strstr(use, "delete") != NULL;
    return (strstr(use, "access") != NULL ? KEY_READ : 0) | (writes ? KEY_WRITE : 0);
}

static bool may_use_key(const struct selector *selector, struct slice key, unsigned use)
{
    struct reader keys = reader_of(buf_slice(&selector->keys));
    while (keys.left > 0) {
        const unsigned permissions = reader_u8(&keys);
        const struct slice pattern = reader_sized(&keys);
        if ((permissions & use) == use && glob_matches(pattern, key)) {
            return true;
        }
    }
    return false;
}

bool user_may_read_key(const struct user *user, struct slice key)
{
    for (size_t i = 0; i < user->selector_count; i++) {
        if (user->selectors[i].has_all_keys || may_use_key(&user->selectors[i], key, KEY_READ)) {
            return true;
        }
    }
    return false;
}

static bool allows_any(const struct selector *selector, const struct command_set *commands)
{
    for (size_t i = 0; i < sizeof commands->bits / sizeof commands->bits[0]; i++) {
        if ((selector->allowed.bits[i] & commands->bits[i]) != 0) {
            return true;
        }
    }
    return false;
}

bool user_may_read_key_with(const struct user *user, const struct command_set *commands,
                            struct slice key)
{
    for (size_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];
        if (allows_any(selector, commands) &&
            (selector->has_all_keys || may_use_key(selector, key, KEY_READ))) {
            return true;
        }
    }
    return false;
}

bool user_next_readable(const struct user *user, const struct command_set *commands,
                        struct slice key, struct slice *ret_bound)
{
    struct slice least = {0};
    for (size_t i = 0; i < user->selector_count; i++) {
        if (!allows_any(&user->selectors[i], commands)) {
            continue;
        }
        struct reader keys = reader_of(buf_slice(&user->selectors[i].keys));
        while (keys.left > 0) {
            const bool reads = (reader_u8(&keys) & KEY_READ) != 0;
            const struct slice prefix = glob_prefix(reader_sized(&keys));
            if (reads && slice_has_prefix(key, prefix)) {
                *ret_bound = slice_of(NULL, 0);
                return true;
            }
            if (reads && slice_compare(prefix, key) > 0 &&
                (least.size == 0 || slice_compare(prefix, least) < 0)) {
                least = prefix;
            }
        }
    }
    *ret_bound = least;
    return least.size > 0;
}

/* Returns the place of a key that the selector does not allow, or 0. */
static size_t find_forbidden_key(const struct selector *selector,
                                 const struct access_request *request)
{
    /* Redis does not take the channels of SPUBLISH for keys here. */
    const bool has_keys = !selector->has_all_keys && (request->row->flags & ROW_PUBSUB) == 0;
    const size_t count = has_keys ? key_places_count(&request->keys) : 0;
    for (size_t i = 0; i < count; i++) {
        const size_t place = key_places_at(&request->keys, i);
        if (!may_use_key(selector, request->arguments[place], permission_for(request, i))) {
            return place;
        }
    }
    return 0;
}

/* ---- channels ---- */

/* A client that names a pattern needs a rule with the same pattern. */
static bool may_use_channel(const struct selector *selector, struct slice name, bool is_pattern)
{
    struct reader channels = reader_of(buf_slice(&selector->channels));
    while (channels.left > 0) {
        const struct slice allowed = reader_sized(&channels);
        if (is_pattern ? slice_equal(allowed, name) : glob_matches(allowed, name)) {
            return true;
        }
    }
    return selector->has_all_channels;
}

/* Whether a channel or pattern tells clients of Redis Sentinel about the primary and its replicas.
 * Everybody may subscribe to these: whoever may not hear of a new leader stays with the dead one.
 * The names are those to which Jedis, ioredis, go-redis and node-redis subscribe. */
static bool is_of_sentinel(struct slice name)
{
    static const char *const names[] = {
        "+switch-master",     "+slave",        "+replica-reconf-done",
        "+slave-reconf-done", "switch-master", "+sentinel",
        "[-+]sdown",          "[-+]odown",
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_equal_string(name, names[i])) {
            return true;
        }
    }
    return false;
}

static size_t find_forbidden_channel(const struct selector *selector,
                                     const struct access_request *request)
{
    static const struct {
        const char *name;
        bool is_pattern;
        bool has_several;
    } rows[] = {
        {"publish", false, false},   {"spublish", false, false}, {"subscribe", false, true},
        {"ssubscribe", false, true}, {"psubscribe", true, true},
    };
    const bool has_channels =
        !selector->has_all_channels && (request->row->flags & ROW_PUBSUB) != 0;
    for (size_t row = 0; has_channels && row < sizeof rows / sizeof rows[0]; row++) {
        if (strcmp(request->row->name, rows[row].name) != 0) {
            continue;
        }
        const bool is_subscribe =
            strcmp(rows[row].name, "subscribe") == 0 || strcmp(rows[row].name, "psubscribe") == 0;
        for (size_t i = 1; i < (rows[row].has_several ? request->count : 2); i++) {
            if (is_subscribe && is_of_sentinel(request->arguments[i])) {
                continue;
            }
            if (!may_use_channel(selector, request->arguments[i], rows[row].is_pattern)) {
                return i;
            }
        }
    }
    return 0;
}

/* ---- requests ---- */

const char *access_missing(enum access_result result)
{
    return result == USER_LACKS_COMMAND ? "command" : result == USER_LACKS_KEY ? "key" : "channel";
}

static enum access_result check(const struct selector *selector, int command,
                                const struct access_request *request, size_t *ret_place)
{
    *ret_place = 0;
    if (!may_run(selector, command, request)) {
        return USER_LACKS_COMMAND;
    }
    *ret_place = find_forbidden_key(selector, request);
    if (*ret_place != 0) {
        return USER_LACKS_KEY;
    }
    *ret_place = find_forbidden_channel(selector, request);
    return *ret_place != 0 ? USER_LACKS_CHANNEL : USER_MAY;
}

enum access_result user_check(const struct user *user, const struct access_commands *commands,
                              const struct access_request *request, size_t *ret_place)
{
    const int command = access_command_of(commands, request->row);
    enum access_result result = USER_LACKS_COMMAND;
    *ret_place = 0;
    for (size_t i = 0; i < user->selector_count; i++) {
        if (lacks_config_set(&user->selectors[i], commands, request->row)) {
            continue;
        }
        size_t place;
        const enum access_result found = check(&user->selectors[i], command, request, &place);
        if (found == USER_MAY) {
            return USER_MAY;
        }
        if (found > result || (found == result && place > *ret_place)) {
            result = found;
            *ret_place = place;
        }
    }
    return result;
}

/* Whether a pattern for keys matches every key with the prefix. */
static bool covers(struct slice patterns, struct slice prefix, unsigned use)
{
    struct reader keys = reader_of(patterns);
    while (keys.left > 0 && !keys.failed) {
        const unsigned permissions = reader_u8(&keys);
        const struct slice pattern = reader_sized(&keys);
        const struct slice literal = glob_prefix(pattern);
        const struct slice rest = slice_after(pattern, literal.size);
        if ((permissions & use) == use && slice_is_word(rest, "*") &&
            slice_has_prefix(prefix, literal)) {
            return true;
        }
    }
    return false;
}

bool user_check_prefix(const struct user *user, const struct access_commands *commands,
                       const struct access_request *request, struct slice prefix, unsigned use)
{
    const int command = access_command_of(commands, request->row);
    for (size_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];
        size_t place;
        if ((selector->has_all_keys || covers(buf_slice(&selector->keys), prefix, use)) &&
            check(selector, command, request, &place) == USER_MAY) {
            return true;
        }
    }
    return false;
}

void user_put_key_rules(const struct user *user, const struct access_commands *commands,
                        const struct access_request *request, struct buf *out)
{
    const int command = access_command_of(commands, request->row);
    const size_t size = out->size;
    for (size_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];
        const bool allows = may_run(selector, command, request);
        if (allows && selector->has_all_keys) {
            out->size = size;
            return;
        }
        buf_put_sized(out, allows ? buf_slice(&selector->keys) : slice_of(NULL, 0));
    }
}

bool key_rules_cover(struct slice rules, const struct slice *prefixes, size_t count, unsigned use)
{
    for (struct reader selectors = reader_of(rules); selectors.left > 0 && !selectors.failed;) {
        const struct slice patterns = reader_sized(&selectors);
        size_t covered = 0;
        while (covered < count && covers(patterns, prefixes[covered], use)) {
            pause_point(4 * patterns.size);
            covered++;
        }
        if (covered == count) {
            return true;
        }
    }
    return rules.size == 0;
}

bool user_may_do_everything(const struct user *user, const struct access_commands *commands)
{
    struct command_set all = {{0}};
    command_set_fill(&all, commands);
    for (size_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];
        if (selector->has_all_keys && selector->has_all_channels &&
            memcmp(&selector->allowed, &all, sizeof all) == 0) {
            return true;
        }
    }
    return false;
}

bool user_may_subscribe(const struct user *user, struct slice name, bool is_pattern)
{
    for (size_t i = 0; i < user->selector_count; i++) {
        if (may_use_channel(&user->selectors[i], name, is_pattern)) {
            return true;
        }
    }
    return is_of_sentinel(name);
}
