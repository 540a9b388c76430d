#include "state/access/administrator.h"

#include <stdio.h>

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
