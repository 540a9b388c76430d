#include "state/redis/secrets.h"

#include "base/secret.h"
#include "state/redis/command_table.h"

/* ---- commands ---- */

/* Whether the argument is one of the `count` behind an option. */
static bool follows(const struct slice *arguments, size_t place, const char *option, size_t count)
{
    for (size_t distance = 1; distance <= count && distance < place; distance++) {
        if (redis_argument_is(arguments[place - distance], option)) {
            return true;
        }
    }
    return false;
}

static bool is_password(const struct slice *arguments, size_t place)
{
    /* COMMAND GETKEYS and ACL DRYRUN have another request as their arguments. */
    size_t outer = 0;
    if (place > 2 && redis_argument_is(arguments[0], "command")) {
        outer = 2;
    } else if (place > 3 && redis_argument_is(arguments[0], "acl") &&
               redis_argument_is(arguments[1], "dryrun")) {
        outer = 3;
    }
    arguments += outer;
    place -= outer;
    const struct slice name = arguments[0];
    if (place == 0 || redis_argument_is(name, "auth")) {
        return place > 0;
    }
    if (redis_argument_is(name, "acl")) {
        return place > 1 && (redis_argument_is(arguments[1], "setuser") ||
                             redis_argument_is(arguments[1], "deluser"));
    }
    if (redis_argument_is(name, "hello")) {
        return follows(arguments, place, "auth", 2);
    }
    const bool has_settings =
        redis_argument_is(name, "migrate") || redis_argument_is(name, "module") ||
        redis_argument_is(name, "replicaof") || redis_argument_is(name, "slaveof") ||
        redis_argument_is(name, "sentinel") ||
        (redis_argument_is(name, "config") && !redis_argument_is(arguments[1], "get"));
    return has_settings && (follows(arguments, place, "auth2", 2) ||
                            secret_is_setting(arguments[place - 1], arguments[place]));
}

/* ---- scripts ---- */

static void skip_any(struct reader *text, const char *bytes)
{
    while (text->left > 0 && text->at[0] != '\0' && strchr(bytes, text->at[0]) != NULL) {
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

/* Returns the place of a script's or library's text, or 0. */
static size_t find_script(const struct resp_request *request)
{
    if (request->count < 2) {
        return 0;
    }
    const struct slice name = request->arguments[0];
    if (redis_argument_is(name, "eval") || redis_argument_is(name, "eval_ro")) {
        return 1;
    }
    const bool loads = (redis_argument_is(name, "script") || redis_argument_is(name, "function")) &&
                       redis_argument_is(request->arguments[1], "load");
    return loads ? request->count - 1 : 0;
}

/* ---- requests ---- */

struct request_secrets request_secrets_of(const struct resp_request *request,
                                          bool runs_secret_script)
{
    if (runs_secret_script) {
        return (struct request_secrets){.arguments = request->arguments, .script_at = 2};
    }
    const size_t place = find_script(request);
    const bool is_secret = place != 0 && script_has_password(request->arguments[place]);
    return (struct request_secrets){.arguments = request->arguments,
                                    .script_at = is_secret ? place : SIZE_MAX};
}

/* The password of a script may also be among its arguments. */
bool request_secrets_have(const struct request_secrets *secrets, size_t place)
{
    return place >= secrets->script_at || is_password(secrets->arguments, place);
}
