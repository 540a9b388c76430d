#include "store/users/administrator.h"

#include "store/users/check.h"

#include <stdio.h>

const char no_admin_sentence[] =
    "the cluster has no administrator: no user who can log in may run ACL SETUSER. To restore one, "
    "run `kvapp reset-admin` on one of the servers";

enum admin_kind administrator_kind(const struct user *user, const struct access_commands *commands)
{
    static const struct command_row setuser = {.name = "acl|setuser"};
    const struct slice word = slice_of_string(setuser.name);
    const struct access_request request = {.row = &setuser, .arguments = &word, .count = 1};
    size_t place;
    if ((user->flags & USER_ON) == 0 || user_check(user, commands, &request, &place) != USER_MAY) {
        return ADMIN_KIND_NONE;
    }
    return user_is_open(user) || user->passwords.size > 0 ? ADMIN_KIND_PASSWORD
                                                          : ADMIN_KIND_CERTIFICATE;
}

static bool is_hash(struct slice text)
{
    bool is_valid = text.size == PASSWORD_HASH_SIZE;
    for (size_t i = 0; i < text.size && is_valid; i++) {
        const uint8_t digit = text.data[i];
        is_valid = (digit >= '0' && digit <= '9') || (digit >= 'a' && digit <= 'f');
    }
    return is_valid;
}

const char *administrator_of(struct slice name, struct slice hash,
                             struct administrator *ret_administrator)
{
    if (name.size == 0 || name.size > USER_NAME_SIZE_MAX || access_has_blanks(name)) {
        return "the user name must have 1 to 256 bytes and no spaces";
    }
    if (!is_hash(hash)) {
        return "HASH must be the SHA-256 of the password, as 64 lowercase hexadecimal digits";
    }
    (void)snprintf(ret_administrator->name, sizeof ret_administrator->name, "%.*s",
                   SLICE_ARGS(name));
    (void)snprintf(ret_administrator->password, sizeof ret_administrator->password, "#%.*s",
                   SLICE_ARGS(hash));
    return NULL;
}

const char *administrator_parse(struct slice text, struct administrator *ret_administrator)
{
    size_t hash_at = text.size;
    while (hash_at > 0 && text.data[hash_at - 1] != ':') {
        hash_at--;
    }
    if (hash_at == 0) {
        return "expected NAME:HASH, a user name and the SHA-256 of its password";
    }
    return administrator_of(slice_of(text.data, hash_at - 1),
                            slice_of(text.data + hash_at, text.size - hash_at), ret_administrator);
}

void administrator_put_rules(const struct administrator *administrator, struct buf *out)
{
    const char *const rules[] = {"reset", "on", administrator->password, "~*", "&*", "+@all"};
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        buf_put_sized(out, slice_of_string(rules[i]));
    }
}
