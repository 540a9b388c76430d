#include "store/records/trust.h"

#include "base/amounts.h"
#include "base/key_hash.h"
#include "store/commands/arguments.h"
#include "store/encoding/description.h"
#include "store/executor/executor.h"
#include "store/kv/etcd_databases.h"
#include "store/records/users.h"
#include "store/slots/shared_items.h"

#include <inttypes.h>
#include <stdio.h>

enum kind { CERTIFICATE = 'c', DISCONNECT = 'd', PROTECTIONS = 'p', REVOKED = 'r' };

enum {
    USER_CERTIFICATES_MAX = 16, /* One more replaces the one that expires first. */
    CERTIFICATE_VALUE_SIZE = 17,
    PROTECTIONS_SIZE_MAX = LIMIT(16 * 1024, 1024),
    NAME_SIZE = 1 + USER_NAME_SIZE_MAX + 1 + KEY_HASH_SIZE,
};

/* ---- items ---- */

/* The key of an item. */
struct name {
    size_t size;
    uint8_t bytes[NAME_SIZE];
};

static struct slice name_slice(const struct name *name)
{
    return slice_of(name->bytes, name->size);
}

static void name_append(struct name *name, struct slice part)
{
    CHECK(name->size + part.size <= NAME_SIZE);
    if (part.size > 0) {
        memcpy(name->bytes + name->size, part.data, part.size);
        name->size += part.size;
    }
}

static struct name name_of(enum kind kind, struct slice rest)
{
    struct name name = {.size = 1, .bytes = {(uint8_t)kind}};
    name_append(&name, rest);
    return name;
}

/* Without a key, this is the prefix of all certificates of the user. */
static struct name certificate_name(struct slice user, struct slice key)
{
    struct name name = name_of(CERTIFICATE, user);
    name_append(&name, slice_of("", 1));
    name_append(&name, key);
    return name;
}

/* Returns the first item after `after` that has the prefix, or NULL. */
static const struct item *next_item(const struct map *map, struct slice prefix, struct slice after,
                                    struct item *room)
{
    const struct item *item = map_next_stored(map, TRUST_DATABASE, after, room);
    return item != NULL && slice_has_prefix(item->key, prefix) ? item : NULL;
}

static struct slice rest_of(const struct item *item)
{
    return slice_of(item->key.data + 1, item->key.size - 1);
}

static void remove_item(struct map *map, struct name name)
{
    struct item room;
    const struct item *item = map_find_stored(map, TRUST_DATABASE, name_slice(&name), &room);
    if (item != NULL) {
        map_select(map, TRUST_DATABASE);
        map_delete(map, item);
    }
}

uint64_t trust_digest(const struct map *map)
{
    return map_items_digest(map, TRUST_DATABASE);
}

enum trust_item trust_item_kind(struct slice key)
{
    const bool is_machine = key.size > 0 && key.data[0] == DESCRIPTION_MACHINE;
    if (key.size == 0 || key.size > (is_machine ? ADDRESS_SIZE_MAX : NAME_SIZE)) {
        return TRUST_ITEM_INVALID;
    }
    switch (key.data[0]) {
    case CERTIFICATE:
        return key.size > 2 + KEY_HASH_SIZE ? TRUST_ITEM_SHARED : TRUST_ITEM_INVALID;
    case DISCONNECT:
    case DESCRIPTION_AUTHORITIES:
    case DESCRIPTION_MACHINE:
        return TRUST_ITEM_SHARED;
    case DESCRIPTION_PLACEMENT:
    case PROTECTIONS:
        return TRUST_ITEM_OF_SHARD;
    case REVOKED:
        return key.size == 1 + KEY_HASH_SIZE ? TRUST_ITEM_REVOCATION : TRUST_ITEM_INVALID;
    default:
        return TRUST_ITEM_INVALID;
    }
}

/* ---- revoked keys ---- */

void trust_put_revoked(const struct map *map, struct buf *out)
{
    const struct name prefix = name_of(REVOKED, slice_of(NULL, 0));
    struct item room;
    for (const struct item *item = next_item(map, name_slice(&prefix), name_slice(&prefix), &room);
         item != NULL; item = next_item(map, name_slice(&prefix), item->key, &room)) {
        buf_append_slice(out, rest_of(item));
    }
}

bool trust_is_revoked(const struct map *map, struct slice key)
{
    const struct name name = name_of(REVOKED, key);
    struct item room;
    return map_find_stored(map, TRUST_DATABASE, name_slice(&name), &room) != NULL;
}

/* Revoked keys sort last. */
static uint64_t count_revoked(const struct map *map)
{
    const struct name prefix = name_of(REVOKED, slice_of(NULL, 0));
    if (map->database_count <= TRUST_DATABASE) {
        return 0;
    }
    const struct items *items = &map->databases[TRUST_DATABASE].items;
    return items_count(items) - items_rank(items, name_slice(&prefix));
}

static bool revoke_key(struct map *map, struct slice key)
{
    const struct name name = name_of(REVOKED, key);
    const bool is_new = !trust_is_revoked(map, key);
    if (is_new) {
        map_put_in(map, TRUST_DATABASE, name_slice(&name), slice_of(NULL, 0));
    }
    return is_new;
}

/* ---- certificates ---- */

static bool read_certificate(const struct item *item, struct user_certificate *ret_certificate)
{
    if (item == NULL || item->key.size < 2 + KEY_HASH_SIZE) {
        return false;
    }
    const size_t user_size = item->key.size - 2 - KEY_HASH_SIZE;
    struct reader value = reader_of(item->value);
    ret_certificate->user = slice_of(item->key.data + 1, user_size);
    ret_certificate->key = slice_of(item->key.data + 2 + user_size, KEY_HASH_SIZE);
    ret_certificate->expires_ms = reader_u64(&value);
    ret_certificate->renew_ms = reader_u64(&value);
    ret_certificate->is_issued = reader_u8(&value) != 0;
    ret_certificate->item = item->key;
    return true;
}

static bool next_certificate(const struct map *map, const struct name *prefix,
                             struct user_certificate *certificate)
{
    struct item room;
    const struct slice after = certificate->item.size > 0 ? certificate->item : name_slice(prefix);
    return read_certificate(next_item(map, name_slice(prefix), after, &room), certificate);
}

bool trust_next_certificate(const struct map *map, struct user_certificate *certificate)
{
    const struct name prefix = name_of(CERTIFICATE, slice_of(NULL, 0));
    return next_certificate(map, &prefix, certificate);
}

bool trust_find_certificate(const struct map *map, struct slice user, struct slice key,
                            struct user_certificate *ret_certificate)
{
    const struct name name = certificate_name(user, key);
    struct item room;
    return read_certificate(map_find_stored(map, TRUST_DATABASE, name_slice(&name), &room),
                            ret_certificate);
}

/* Removes the user's certificate that expires first, if it is outdated or takes the last place. */
static void make_room(struct map *map, struct slice user)
{
    const struct name prefix = certificate_name(user, slice_of(NULL, 0));
    struct user_certificate first = {.expires_ms = UINT64_MAX};
    size_t count = 0;
    for (struct user_certificate at = {0}; next_certificate(map, &prefix, &at); count++) {
        const bool is_useless = trust_is_revoked(map, at.key);
        if (is_useless || at.expires_ms <= first.expires_ms) {
            first = at;
            first.expires_ms = is_useless ? 0 : at.expires_ms;
        }
    }
    if (count >= USER_CERTIFICATES_MAX ||
        (count > 0 && first.expires_ms < minus(map->time_ms, TRUST_EXPIRED_MS))) {
        remove_item(map, certificate_name(user, first.key));
    }
}

void trust_forget_user(struct store *store, struct slice user)
{
    struct map *map = &store->map;
    const struct name prefix = certificate_name(user, slice_of(NULL, 0));
    for (struct user_certificate at = {0}; next_certificate(map, &prefix, &at); at.item.size = 0) {
        const struct name name = certificate_name(user, at.key);
        if (at.is_issued && count_revoked(map) < REVOKED_KEYS_MAX) {
            (void)revoke_key(map, at.key);
        }
        remove_item(map, name);
    }
    remove_item(map, name_of(DISCONNECT, user));
}

/* ---- the other items ---- */

void trust_each_disconnected(const struct map *map, uint64_t revision,
                             void (*each)(void *context, struct slice user), void *context)
{
    const struct name prefix = name_of(DISCONNECT, slice_of(NULL, 0));
    struct item room;
    for (const struct item *item = next_item(map, name_slice(&prefix), name_slice(&prefix), &room);
         item != NULL; item = next_item(map, name_slice(&prefix), item->key, &room)) {
        if (item->facts.modify > revision) {
            each(context, rest_of(item));
        }
    }
}

/* The value makes each write change the digest. */
static void disconnect(struct map *map, struct slice user)
{
    const struct name name = name_of(DISCONNECT, user);
    uint8_t value[sizeof map->revision];
    put_u64(value, map->revision);
    map_put_in(map, TRUST_DATABASE, name_slice(&name), slice_of(value, sizeof value));
}

struct slice trust_protections(const struct map *map)
{
    const struct name name = name_of(PROTECTIONS, slice_of(NULL, 0));
    struct item room;
    const struct item *item = map_find_stored(map, TRUST_DATABASE, name_slice(&name), &room);
    return item == NULL ? slice_of(NULL, 0) : item->value;
}

/* ---- KV.TRUST ---- */

static bool parse_key(struct store *store, struct slice text, struct key_hash *ret_key)
{
    return key_hash_parse(text, ret_key) ||
           fail(store, "ERR a key is the SHA-256 of a public key, as 64 hexadecimal digits");
}

static bool user_exists(const struct map *map, struct slice name)
{
    struct item room;
    return slice_equal(name, slice_of_string(user_default_name)) ||
           (name.size <= USER_NAME_SIZE_MAX &&
            map_find_stored(map, USERS_DATABASE, name, &room) != NULL);
}

static void execute_revoke(struct store *store, struct reader arguments)
{
    struct key_hash key;
    uint64_t count = count_revoked(&store->map);
    for (struct reader all = arguments; all.left > 0;) {
        if (!parse_key(store, reader_sized(&all), &key)) {
            return;
        }
        count += !trust_is_revoked(&store->map, key_hash_slice(&key));
    }
    if (count > REVOKED_KEYS_MAX) {
        note_limit(store);
        put_error(store, "ERR at most %d keys can be revoked: rotate the CA instead",
                  REVOKED_KEYS_MAX);
        return;
    }
    int64_t added = 0;
    while (arguments.left > 0) {
        CHECK(key_hash_parse(reader_sized(&arguments), &key));
        added += revoke_key(&store->map, key_hash_slice(&key));
    }
    reply_put_integer(&store->page, added);
}

static void put_time(uint64_t ms, struct buf *out)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%" PRIu64, ms);
    buf_put_sized(out, slice_of_string(digits));
}

void trust_put_certify(const char *user, struct slice key, uint64_t expires_ms, uint64_t renew_ms,
                       struct buf *out)
{
    buf_put_sized(out, slice_of_string("certify"));
    buf_put_sized(out, slice_of_string(user));
    buf_put_sized(out, slice_of_string(key_hash_text(key).text));
    put_time(expires_ms, out);
    put_time(renew_ms, out);
}

static void execute_certify(struct store *store, struct reader arguments)
{
    static const char negative[] = "ERR a time must not be negative";
    const struct slice user = reader_sized(&arguments);
    struct key_hash key;
    int64_t expires_ms;
    int64_t renew_ms;
    if (!parse_key(store, reader_sized(&arguments), &key) ||
        !parse_integer_from(store, reader_sized(&arguments), 0, negative, &expires_ms) ||
        !parse_integer_from(store, reader_sized(&arguments), 0, negative, &renew_ms)) {
        return;
    }
    const bool is_issued = arguments.left > 0;
    if (is_issued && !slice_is_word(reader_sized(&arguments), "issued")) {
        (void)fail_syntax(store);
        return;
    }
    struct map *map = &store->map;
    if (!user_exists(map, user)) {
        reply_put_integer(&store->page, 0);
        return;
    }
    struct user_certificate old = {0};
    if (!trust_find_certificate(map, user, key_hash_slice(&key), &old)) {
        make_room(map, user);
    }
    const struct name name = certificate_name(user, key_hash_slice(&key));
    uint8_t value[CERTIFICATE_VALUE_SIZE];
    put_u64(value, larger(old.expires_ms, (uint64_t)expires_ms));
    put_u64(value + sizeof(uint64_t), larger(old.renew_ms, (uint64_t)renew_ms));
    value[CERTIFICATE_VALUE_SIZE - 1] = is_issued || old.is_issued;
    map_put_in(map, TRUST_DATABASE, name_slice(&name), slice_of(value, sizeof value));
    reply_put_integer(&store->page, 1);
}

static void execute_disconnect(struct store *store, struct reader arguments)
{
    const struct slice user = reader_sized(&arguments);
    const bool exists = user_exists(&store->map, user);
    if (exists) {
        disconnect(&store->map, user);
    }
    reply_put_integer(&store->page, exists);
}

static void execute_protect(struct store *store, struct reader arguments)
{
    const struct slice text = reader_sized(&arguments);
    const struct name name = name_of(PROTECTIONS, slice_of(NULL, 0));
    if (text.size > PROTECTIONS_SIZE_MAX) {
        note_limit(store);
        (void)fail(store, "ERR the description of the protections is too long");
        return;
    }
    shared_items_put_own(&store->map, name_slice(&name), text);
    reply_put_ok(&store->page);
}

static void execute_accept(struct store *store, struct reader arguments)
{
    (void)arguments;
    remove_item(&store->map, name_of(PROTECTIONS, slice_of(NULL, 0)));
    reply_put_ok(&store->page);
}

/* Unlike ACL DELUSER and ACL SETUSER, this keeps the administrator's certificates valid. */
static void execute_resetadmin(struct store *store, struct reader arguments)
{
    const struct slice name = reader_sized(&arguments);
    const struct slice rule = reader_sized(&arguments);
    if (!users_set_administrator(store, name, rule)) {
        return;
    }
    if (!slice_equal(name, slice_of_string(user_default_name))) {
        disconnect(&store->map, name);
    }
    if (features_databases() != NULL) {
        features_databases()->restore_root(&store->map, name,
                                           slice_of(rule.data + 1, rule.size - 1), &store->value);
    }
    reply_put_ok(&store->page);
}

static void execute_trust(struct store *store, struct reader *arguments, struct reply *)
{
    static const struct {
        const char *word;
        size_t count_min;
        size_t count_max;
        void (*execute)(struct store *store, struct reader arguments);
    } actions[] = {
        {"revoke", 1, SIZE_MAX, execute_revoke},  {"certify", 4, 5, execute_certify},
        {"disconnect", 1, 1, execute_disconnect}, {"protect", 1, 1, execute_protect},
        {"accept", 0, 0, execute_accept},         {"resetadmin", 2, 2, execute_resetadmin},
    };
    const struct slice word = reader_sized(arguments);
    size_t count = 0;
    for (struct reader all = *arguments; all.left > 0; count++) {
        (void)reader_sized(&all);
    }
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        if (slice_is_word(word, actions[i].word) && count >= actions[i].count_min &&
            count <= actions[i].count_max) {
            actions[i].execute(store, *arguments);
            return;
        }
    }
    (void)fail_syntax(store);
}

/* ---- KV.TRUSTED ---- */

static void put_key(struct store *store, struct slice key)
{
    reply_put_bytes(&store->page, slice_of_string(key_hash_text(key).text));
}

static void put_certificates(struct store *store, const struct name *prefix)
{
    uint64_t count = 0;
    for (struct user_certificate at = {0}; next_certificate(&store->map, prefix, &at);) {
        count += !trust_is_revoked(&store->map, at.key);
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, count);
    for (struct user_certificate at = {0};
         next_certificate(&store->map, prefix, &at) && !reply_is_too_large(store);) {
        if (!trust_is_revoked(&store->map, at.key)) {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 3);
            reply_put_bytes(&store->page, at.user);
            put_key(store, at.key);
            reply_put_integer(&store->page, (int64_t)at.expires_ms);
        }
    }
}

static void execute_trusted(struct store *store, struct reader *arguments, struct reply *)
{
    const bool has_user = arguments->left > 0;
    const struct slice user = has_user ? reader_sized(arguments) : slice_of(NULL, 0);
    if (arguments->left > 0 || user.size > USER_NAME_SIZE_MAX) {
        (void)fail_syntax(store);
        return;
    }
    const struct name prefix =
        has_user ? certificate_name(user, slice_of(NULL, 0)) : name_of(CERTIFICATE, user);
    buf_clear(&store->value);
    trust_put_revoked(&store->map, &store->value);
    (void)reply_put_many(&store->page, VALUE_MAP, 3);
    reply_put_bytes(&store->page, slice_of_string("revoked"));
    (void)reply_put_many(&store->page, VALUE_ARRAY, store->value.size / KEY_HASH_SIZE);
    for (size_t at = 0; at + KEY_HASH_SIZE <= store->value.size && !reply_is_too_large(store);
         at += KEY_HASH_SIZE) {
        put_key(store, slice_of(store->value.data + at, KEY_HASH_SIZE));
    }
    reply_put_bytes(&store->page, slice_of_string("certificates"));
    put_certificates(store, &prefix);
    reply_put_bytes(&store->page, slice_of_string("protections"));
    reply_put_bytes(&store->page, trust_protections(&store->map));
}

static const struct command_row rows[] = {
    {.name = "kv.trust",
     .number = TRUST_NUMBER,
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS,
     .group = "server",
     .since = "0.8",
     .complexity = "O(N), N arguments",
     .summary = "Revokes keys, closes a user's connections, or records whom the cluster trusts",
     .syntax = "{REVOKE sha256... | CERTIFY {username sha256 expires:integer renew:integer "
               "[ISSUED]} | DISCONNECT username | PROTECT text | ACCEPT | RESETADMIN {username "
               "hash}}",
     .execute = ON_SERVER(execute_trust)},
    {.name = "kv.trusted",
     .number = 3202,
     .arity = -1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.8",
     .complexity = "O(N), N keys and certificates",
     .summary = "Returns the revoked keys, the users' certificates and the recorded protections",
     .syntax = "[username]",
     .execute = ON_SERVER(execute_trusted)},
};

const struct command_rows trust_rows = COMMAND_ROWS(rows);
