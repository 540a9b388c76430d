/*
 * Puts a restricted user's key rules (store/users/check.h) into calls with USES_USER, whose keys
 * depend on the definition of an index. Only the state in which such a call runs has the right
 * definition, so the call checks the rules itself.
 *
 * The rules are the call's `pattern`. The server that has authenticated the client replaces
 * whatever a restricted client has put there. An unrestricted client could only restrict itself.
 */
#ifndef STORE_USERS_KEY_RULES_H
#define STORE_USERS_KEY_RULES_H

#include "store/users/accounts.h"

/* Rewrites the call that starts at `from`, with its size, and is the last one of `commands`. */
void key_rules_attach(const struct accounts *accounts, const struct account *account,
                      struct buf *commands, size_t from);

/* Encodes a checked command or batch with the rules. Returns false if that exceeds a log entry. */
bool key_rules_encode(const struct accounts *accounts, const struct account *account,
                      const struct command *command, struct buf *out);

/* Returns a hash of the rules for a request, or 0 if they allow all keys. */
int64_t key_rules_digest(const struct accounts *accounts, const struct account *account,
                         const struct command_row *row, const struct resp_request *request);

/* Whether a reply to such a call, in Redis's protocol, says that the rules have denied it. */
static inline bool key_rules_have_denied(struct slice reply)
{
    return slice_has_prefix(reply, slice_of_string("-NOPERM "));
}

/* Returns the index or alias that the request names, for ACL LOG. */
struct slice key_rules_object(const struct command_row *row, const struct resp_request *request);

#endif
