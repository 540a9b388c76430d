/* Whether a user may make a request. */
#ifndef STORE_USERS_CHECK_H
#define STORE_USERS_CHECK_H

#include "store/users/user.h"

/* If a user's selectors deny a request for different reasons, the highest value is reported. */
enum access_result {
    USER_MAY,
    USER_LACKS_COMMAND,
    USER_LACKS_KEY,
    USER_LACKS_CHANNEL,
};

/* Returns what is missing, as ACL LOG names it: "command", "key" or "channel". */
const char *access_missing(enum access_result result);

struct access_request {
    const struct command_row *row;
    const struct slice *arguments; /* the command's name first */
    size_t count;
    struct key_places keys;
};

/* Returns how the command uses its key number `index`: see key_uses in
 * store/encoding/command_row.h. Without arguments, returns how it may use the key. */
const char *access_key_use(const struct command_row *row, const struct slice *arguments,
                           size_t count, size_t index);

/* Sets *ret_place to the index of the argument with the denied key or channel, or to 0. */
enum access_result user_check(const struct user *user, const struct access_commands *commands,
                              const struct access_request *request, size_t *ret_place);

/* Whether one selector allows this request and also every key with `prefix`. This is for commands
 * that access keys which are not among their arguments. `use`: bits of enum key_permission. */
bool user_check_prefix(const struct user *user, const struct access_commands *commands,
                       const struct access_request *request, struct slice prefix, unsigned use);

/* Appends the *key rules* for a request that the user may make: the key patterns of each selector
 * that allows it. Appends nothing if one of them allows all keys. A command whose keys depend on
 * the state carries these rules, so that all servers decide alike. */
void user_put_key_rules(const struct user *user, const struct access_commands *commands,
                        const struct access_request *request, struct buf *out);

/* Whether the rules are empty, or one selector in them allows every key with any of the prefixes.
 */
bool key_rules_cover(struct slice rules, const struct slice *prefixes, size_t count, unsigned use);

/* Whether a key pattern of the user allows reading the key, whatever its selector's commands. */
bool user_may_read_key(const struct user *user, struct slice key);

/* Whether one selector allows both reading the key and at least one of the commands. */
bool user_may_read_key_with(const struct user *user, const struct command_set *commands,
                            struct slice key);

/* Given a key that user_may_read_key_with denies, finds a bound such that all keys between the key
 * and the bound are denied too. The bound is empty if the next key may be readable. Returns false
 * if no larger key is readable. */
bool user_next_readable(const struct user *user, const struct command_set *commands,
                        struct slice key, struct slice *ret_bound);

/* Whether the user may do everything, so that its requests need no checks. */
bool user_may_do_everything(const struct user *user, const struct access_commands *commands);

/* Whether the user may subscribe to a channel, or to a pattern of channels. */
bool user_may_subscribe(const struct user *user, struct slice name, bool is_pattern);

#endif
