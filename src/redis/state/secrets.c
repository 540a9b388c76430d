#include "redis/state/secrets.h"

#include "base/secret.h"
#include "redis/state/handlers.h"

/* ---- commands ---- */

/* Whether the argument is one of the `count` behind an option. */
static bool follows(const struct slice *arguments, size_t place, const char *option, size_t count)
{
    for (size_t distance = 1; distance <= count && distance < place; distance++) {
        if (slice_is_word(arguments[place - distance], option)) {
            return true;
        }
    }
    return false;
}

static bool is_password(const struct slice *arguments, size_t place)
{
    /* COMMAND GETKEYS and ACL DRYRUN have another request as their arguments. */
    size_t outer = 0;
    if (place > 2 && slice_is_word(arguments[0], "command")) {
        outer = 2;
    } else if (place > 3 && slice_is_word(arguments[0], "acl") &&
               slice_is_word(arguments[1], "dryrun")) {
        outer = 3;
    }
    arguments += outer;
    place -= outer;
    const struct slice name = arguments[0];
    if (place == 0 || slice_is_word(name, "auth")) {
        return place > 0;
    }
    if (slice_is_word(name, "acl")) {
        return place > 1 &&
               (slice_is_word(arguments[1], "setuser") || slice_is_word(arguments[1], "deluser"));
    }
    if (slice_is_word(name, "hello")) {
        return follows(arguments, place, "auth", 2);
    }
    const bool has_settings =
        slice_is_word(name, "migrate") || slice_is_word(name, "module") ||
        slice_is_word(name, "replicaof") || slice_is_word(name, "slaveof") ||
        slice_is_word(name, "sentinel") ||
        (slice_is_word(name, "config") && !slice_is_word(arguments[1], "get"));
    return has_settings && (follows(arguments, place, "auth2", 2) ||
                            secret_is_setting(arguments[place - 1], arguments[place]));
}

/* ---- scripts ---- */

static void skip_any(struct reader *text, const char *bytes)
{
    while (text->left > 0 && byte_is_one_of(text->at[0], bytes)) {
        (void)reader_u8(text);
    }
}

/* Returns the next word if it begins a string literal, as in `("AUTH"`. Otherwise it is empty. */
static struct slice first_literal(struct reader text)
{
    skip_any(&text, "({ \t\r\n");
    const size_t before_quote = text.left;
    skip_any(&text, "'\"[");
    size_t size = 0;
    while (text.left < before_quote && size < text.left && (text.at[size] | 0x20) >= 'a' &&
           (text.at[size] | 0x20) <= 'z') {
        size++;
    }
    return slice_of(text.at, size);
}

/* Whether a script calls a command that takes passwords. Scripts cannot use any of these commands,
 * so no working script is hidden. */
bool script_has_password(struct slice script)
{
    static const char *const names[] = {"acl",    "auth",      "config",   "hello",  "migrate",
                                        "module", "replicaof", "sentinel", "slaveof"};
    static const char call[] = "call";
    struct reader text = reader_of(script);
    const uint8_t *found;
    while (text.left > 0 && (found = memmem(text.at, text.left, call, strlen(call))) != NULL) {
        (void)reader_bytes(&text, (size_t)(found - text.at) + strlen(call));
        const struct slice name = first_literal(text);
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            if (slice_is_word(name, names[i])) {
                return true;
            }
        }
    }
    return false;
}

/* ---- requests ---- */

/* False for commands about keys, and for those that run a script, where the script decides. */
static bool takes_passwords(const struct command_row *row)
{
    if (redis_id(row) == REDIS_FOR_STORE) {
        return (row->flags & (ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS | ROW_HAS_LIBRARY)) != 0;
    }
    return !redis_runs_script(row);
}

/* Returns the place of the first argument that belongs to a script with passwords, or SIZE_MAX. */
static size_t find_secret_script(const struct command_row *row, const struct resp_request *request,
                                 bool runs_secret_script)
{
    if (row != NULL && runs_secret_script) {
        const bool has_text = redis_id(row) == REDIS_EVAL || redis_id(row) == REDIS_EVAL_RO;
        return has_text ? 1 : 2;
    }
    const struct slice name = request->arguments[0];
    const size_t last = request->count - 1;
    const bool loads = last > 0 &&
                       (slice_is_word(name, "script") || slice_is_word(name, "function")) &&
                       slice_is_word(request->arguments[1], "load");
    return loads && script_has_password(request->arguments[last]) ? last : SIZE_MAX;
}

struct request_secrets request_secrets_of(const struct command_row *row,
                                          const struct resp_request *request,
                                          bool runs_secret_script)
{
    /* Under overload, SLOWLOG gets every request, so the row alone decides for most of them. */
    if (row != NULL && !runs_secret_script && !takes_passwords(row)) {
        return (struct request_secrets){0};
    }
    return (struct request_secrets){
        .arguments = request->arguments,
        .script_at = find_secret_script(row, request, runs_secret_script),
    };
}

/* The password of a script may also be among its arguments. */
bool request_secrets_have(const struct request_secrets *secrets, size_t place)
{
    return secrets->arguments != NULL &&
           (place >= secrets->script_at || is_password(secrets->arguments, place));
}
