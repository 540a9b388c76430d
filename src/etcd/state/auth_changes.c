/* Executes ETCD_CALL_AUTH: changes users and roles, and turns auth on and off. */
#include "base/limits.h"
#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/execute.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"

/* bytes of a user's roles, or of a role's permissions */
enum { ITEM_SIZE_MAX = LIMIT(256 * 1024, 2048) };

/* A change that is being executed. Its function returns an error before it changes anything. */
struct edit {
    struct map *map;
    struct slice name;
    struct slice argument;
    bool administers;
    struct auth_facts facts; /* with the new revision */
    struct slice before;     /* the value of the user or role with that name */
    struct buf *value;       /* its new value; empty at first */
};

static enum etcd_error store(const struct edit *edit, enum auth_kind kind, struct slice name)
{
    if (edit->value->size > ITEM_SIZE_MAX) {
        return ETCD_ERR_REQUEST_TOO_LARGE;
    }
    uint8_t room[1 + AUTH_NAME_SIZE_MAX];
    const struct slice key = auth_key(kind, name, room);
    struct item_place place;
    (void)layout_locate(edit->map, ETCD_AUTH_DATABASE, key, &place);
    map_put(edit->map, &place, key, buf_slice(edit->value), 0);
    return ETCD_OK;
}

static void remove_item(const struct edit *edit, enum auth_kind kind)
{
    uint8_t room[1 + AUTH_NAME_SIZE_MAX];
    layout_remove(edit->map, ETCD_AUTH_DATABASE, auth_key(kind, edit->name, room));
}

typedef int order_function(struct slice a, struct slice b);

/* Copies the fields AUTH_LISTED without the one that is equal to `element`, and puts that in its
 * place if it is wanted. Returns whether the list had it. */
static bool edit_list(struct slice list, struct slice element, bool is_wanted,
                      order_function *order, struct buf *out)
{
    bool was_listed = false;
    struct reader reader = reader_of(list);
    for (struct slice other; next_repeated(&reader, AUTH_LISTED, &other);) {
        const int place = order(element, other);
        if (is_wanted && place <= 0) {
            protobuf_put_message(out, AUTH_LISTED, element);
            is_wanted = false;
        }
        if (place != 0) {
            protobuf_put_message(out, AUTH_LISTED, other);
        }
        was_listed = was_listed || place == 0;
    }
    if (is_wanted) {
        protobuf_put_message(out, AUTH_LISTED, element);
    }
    return was_listed;
}

static bool is_needed_root(const struct edit *edit)
{
    return edit->facts.enabled != 0 && slice_equal(edit->name, AUTH_ROOT);
}

/* ---- on and off ---- */

static enum etcd_error set_secret(struct edit *edit)
{
    (void)edit; /* Every change does that. */
    return ETCD_OK;
}

static enum etcd_error enable(struct edit *edit)
{
    struct slice root;
    if (!auth_find(auth_items(edit->map), AUTH_USER, AUTH_ROOT, &root)) {
        return ETCD_ERR_ROOT_USER_MISSING;
    }
    if (!auth_has_role(root, AUTH_ROOT)) {
        return ETCD_ERR_ROOT_ROLE_MISSING;
    }
    if (edit->facts.enabled == 0) {
        edit->facts.enabled = edit->facts.revision;
        edit->facts.root_administers = edit->administers;
    }
    return ETCD_OK;
}

static enum etcd_error disable(struct edit *edit)
{
    edit->facts.enabled = 0;
    return ETCD_OK;
}

/* ---- users ---- */

/* The new stamp ends the user's tokens. A user without a hash cannot log in by a password. */
static enum etcd_error set_password(struct edit *edit)
{
    (void)edit_list(edit->before, slice_of(NULL, 0), false, slice_compare, edit->value);
    protobuf_put_bytes(edit->value, AUTH_USER_HASH, edit->argument);
    protobuf_put_number(edit->value, AUTH_USER_STAMP, edit->facts.revision);
    return store(edit, AUTH_USER, edit->name);
}

static enum etcd_error change_password(struct edit *edit)
{
    if (protobuf_bytes(edit->before, AUTH_USER_HASH).size == 0) {
        edit->argument = slice_of(NULL, 0);
    }
    return set_password(edit);
}

static enum etcd_error delete_user(struct edit *edit)
{
    if (is_needed_root(edit)) {
        return ETCD_ERR_AUTH_MANAGEMENT;
    }
    remove_item(edit, AUTH_USER);
    return ETCD_OK;
}

/* Makes the value of the user with or without a role. Returns whether the user had it. */
static bool edit_roles(struct slice user, struct slice role, bool is_wanted, struct buf *out)
{
    buf_clear(out);
    const bool had_role = edit_list(user, role, is_wanted, slice_compare, out);
    protobuf_put_bytes(out, AUTH_USER_HASH, protobuf_bytes(user, AUTH_USER_HASH));
    protobuf_put_number(out, AUTH_USER_STAMP, protobuf_number(user, AUTH_USER_STAMP));
    return had_role;
}

static enum etcd_error grant_role(struct edit *edit)
{
    struct slice role;
    if (!slice_equal(edit->argument, AUTH_ROOT) &&
        !auth_find(auth_items(edit->map), AUTH_ROLE, edit->argument, &role)) {
        return ETCD_ERR_ROLE_NOT_FOUND;
    }
    (void)edit_roles(edit->before, edit->argument, true, edit->value);
    return store(edit, AUTH_USER, edit->name);
}

static enum etcd_error revoke_role(struct edit *edit)
{
    if (is_needed_root(edit) && slice_equal(edit->argument, AUTH_ROOT)) {
        return ETCD_ERR_AUTH_MANAGEMENT;
    }
    return edit_roles(edit->before, edit->argument, false, edit->value)
               ? store(edit, AUTH_USER, edit->name)
               : ETCD_ERR_ROLE_NOT_GRANTED;
}

/* ---- roles ---- */

static enum etcd_error add_role(struct edit *edit)
{
    return store(edit, AUTH_ROLE, edit->name);
}

/* Appends the names of the users that have the role, as fields AUTH_LISTED. Users sort last. */
static void put_holders(const struct items *auth, struct slice role, struct buf *out)
{
    const uint8_t letter = AUTH_USER;
    struct elements_place place;
    struct item room;
    items_seek(auth, slice_of(&letter, 1), &place);
    for (const struct item *item; (item = items_next(auth, &place, &room)) != NULL;) {
        if (auth_has_role(item->value, role)) {
            protobuf_put_message(out, AUTH_LISTED,
                                 slice_of(item->key.data + 1, item->key.size - 1));
        }
    }
}

static enum etcd_error delete_role(struct edit *edit)
{
    if (is_needed_root(edit)) {
        return ETCD_ERR_AUTH_MANAGEMENT;
    }
    struct buf names = {0};
    put_holders(auth_items(edit->map), edit->name, &names);
    struct reader reader = reader_of(buf_slice(&names));
    for (struct slice name, user; next_repeated(&reader, AUTH_LISTED, &name);) {
        if (auth_find(auth_items(edit->map), AUTH_USER, name, &user) &&
            edit_roles(user, edit->name, false, edit->value)) {
            (void)store(edit, AUTH_USER, name);
        }
    }
    buf_done(&names);
    remove_item(edit, AUTH_ROLE);
    return ETCD_OK;
}

static int order_permissions(struct slice a, struct slice b)
{
    const int order =
        slice_compare(protobuf_bytes(a, PERMISSION_KEY), protobuf_bytes(b, PERMISSION_KEY));
    return order != 0 ? order
                      : slice_compare(protobuf_bytes(a, PERMISSION_RANGE_END),
                                      protobuf_bytes(b, PERMISSION_RANGE_END));
}

static bool is_permission(struct slice permission)
{
    const struct slice key = protobuf_bytes(permission, PERMISSION_KEY);
    return protobuf_is_message(permission) && key.size > 0 &&
           protobuf_number(permission, PERMISSION_TYPE) <= PERMITS_BOTH &&
           etcd_range_has(key, protobuf_bytes(permission, PERMISSION_RANGE_END), key);
}

static enum etcd_error grant_permission(struct edit *edit)
{
    if (!is_permission(edit->argument)) {
        return ETCD_ERR_AUTH_MANAGEMENT;
    }
    (void)edit_list(edit->before, edit->argument, true, order_permissions, edit->value);
    return store(edit, AUTH_ROLE, edit->name);
}

static enum etcd_error revoke_permission(struct edit *edit)
{
    return edit_list(edit->before, edit->argument, false, order_permissions, edit->value)
               ? store(edit, AUTH_ROLE, edit->name)
               : ETCD_ERR_PERMISSION_NOT_GRANTED;
}

/* ---- all changes ---- */

static const struct operation_of_auth {
    enum etcd_error (*execute)(struct edit *edit);
    enum auth_kind kind; /* of what the name names */
    enum etcd_error if_empty;
    enum etcd_error if_present;
    enum etcd_error if_absent;
} operations[AUTH_OPERATIONS] = {
    [AUTH_SET_SECRET] = {set_secret, .kind = AUTH_FACTS},
    [AUTH_ENABLE] = {enable, .kind = AUTH_FACTS},
    [AUTH_DISABLE] = {disable, .kind = AUTH_FACTS},
    [AUTH_USER_ADD] = {set_password, AUTH_USER, ETCD_ERR_USER_EMPTY,
                       .if_present = ETCD_ERR_USER_EXISTS},
    [AUTH_USER_DELETE] = {delete_user, AUTH_USER, .if_absent = ETCD_ERR_USER_NOT_FOUND},
    [AUTH_USER_CHANGE_PASSWORD] = {change_password, AUTH_USER,
                                   .if_absent = ETCD_ERR_USER_NOT_FOUND},
    [AUTH_USER_GRANT_ROLE] = {grant_role, AUTH_USER, .if_absent = ETCD_ERR_USER_NOT_FOUND},
    [AUTH_USER_REVOKE_ROLE] = {revoke_role, AUTH_USER, .if_absent = ETCD_ERR_USER_NOT_FOUND},
    [AUTH_ROLE_ADD] = {add_role, AUTH_ROLE, ETCD_ERR_ROLE_EMPTY,
                       .if_present = ETCD_ERR_ROLE_EXISTS},
    [AUTH_ROLE_DELETE] = {delete_role, AUTH_ROLE, .if_absent = ETCD_ERR_ROLE_NOT_FOUND},
    [AUTH_ROLE_GRANT_PERMISSION] = {grant_permission, AUTH_ROLE,
                                    .if_absent = ETCD_ERR_ROLE_NOT_FOUND},
    [AUTH_ROLE_REVOKE_PERMISSION] = {revoke_permission, AUTH_ROLE,
                                     .if_absent = ETCD_ERR_ROLE_NOT_FOUND},
};

static enum etcd_error execute(const struct operation_of_auth *operation, struct edit *edit)
{
    if (edit->name.size > AUTH_NAME_SIZE_MAX) {
        return ETCD_ERR_REQUEST_TOO_LARGE;
    }
    if (edit->name.size == 0 && operation->if_empty != ETCD_OK) {
        return operation->if_empty;
    }
    const enum etcd_error error =
        auth_find(auth_items(edit->map), operation->kind, edit->name, &edit->before)
            ? operation->if_present
            : operation->if_absent;
    return error != ETCD_OK ? error : operation->execute(edit);
}

/* `offered` becomes the secret, unless there is one. */
static void store_facts(const struct edit *edit, struct slice offered)
{
    const struct slice secret = auth_facts(auth_items(edit->map)).secret;
    buf_clear(edit->value);
    protobuf_put_number(edit->value, FACTS_REVISION, edit->facts.revision);
    protobuf_put_number(edit->value, FACTS_ENABLED, edit->facts.enabled);
    protobuf_put_bytes(edit->value, FACTS_SECRET, secret.size > 0 ? secret : offered);
    protobuf_put_number(edit->value, FACTS_ROOT_ADMINISTERS, edit->facts.root_administers);
    (void)store(edit, AUTH_FACTS, slice_of(NULL, 0));
}

enum etcd_error etcd_execute_auth(struct writer *writer, struct slice request)
{
    const uint64_t number = protobuf_number(request, AUTH_CHANGE_OPERATION);
    const struct slice offered = protobuf_bytes(request, AUTH_CHANGE_SECRET);
    if (number == 0 || number >= AUTH_OPERATIONS || offered.size != AUTH_SECRET_SIZE) {
        return ETCD_ERR_MALFORMED;
    }
    struct edit edit = {
        .map = &writer->store->map,
        .name = protobuf_bytes(request, AUTH_CHANGE_NAME),
        .argument = protobuf_bytes(request, AUTH_CHANGE_ARGUMENT),
        .administers = protobuf_number(request, AUTH_CHANGE_ADMINISTERS) != 0,
        .facts = auth_facts(auth_items(&writer->store->map)),
        .value = &writer->store->value,
    };
    edit.facts.revision++;
    buf_clear(edit.value);
    const enum etcd_error error = execute(&operations[number], &edit);
    if (error == ETCD_OK) {
        store_facts(&edit, offered);
    }
    return error;
}

void auth_restore_root(struct map *map, struct slice name, struct slice hash, struct buf *scratch)
{
    struct edit edit = {.map = map, .facts = auth_facts(auth_items(map)), .value = scratch};
    if (edit.facts.enabled == 0) {
        return;
    }
    edit.facts.revision++;
    buf_clear(scratch);
    protobuf_put_message(scratch, AUTH_LISTED, AUTH_ROOT);
    protobuf_put_bytes(scratch, AUTH_USER_HASH, hash);
    protobuf_put_number(scratch, AUTH_USER_STAMP, edit.facts.revision);
    (void)store(&edit, AUTH_USER, name);
    store_facts(&edit, slice_of(NULL, 0));
}

/* ---- during a migration ---- */

/* Older versions of etcd store the least key as an empty one, and ranges that contain no key. */
static void import_permission(struct edit *edit, struct slice given)
{
    const struct slice key = protobuf_bytes(given, PERMISSION_KEY);
    struct buf permission = {0};
    protobuf_put_number(&permission, PERMISSION_TYPE, protobuf_number(given, PERMISSION_TYPE));
    protobuf_put_bytes(&permission, PERMISSION_KEY, key.size > 0 ? key : slice_of("", 1));
    protobuf_put_bytes(&permission, PERMISSION_RANGE_END,
                       protobuf_bytes(given, PERMISSION_RANGE_END));
    if (is_permission(buf_slice(&permission))) {
        protobuf_put_message(edit->value, AUTH_LISTED, buf_slice(&permission));
    }
    buf_done(&permission);
}

/* An existing user keeps its password. The hash of a locked one matches no password. Unlike an
 * empty hash, it can be changed. */
static void import_password(struct edit *edit, struct slice hash)
{
    const struct slice locked = slice_of_string("locked");
    uint64_t stamp = edit->facts.revision;
    struct slice old;
    if (auth_find(auth_items(edit->map), AUTH_USER, edit->name, &old) &&
        !slice_equal(protobuf_bytes(old, AUTH_USER_HASH), locked)) {
        hash = protobuf_bytes(old, AUTH_USER_HASH);
        stamp = protobuf_number(old, AUTH_USER_STAMP);
    } else if (hash.size == 0) {
        hash = locked;
    }
    protobuf_put_bytes(edit->value, AUTH_USER_HASH, hash);
    protobuf_put_number(edit->value, AUTH_USER_STAMP, stamp);
}

/* Appends the kind, the name and the value of a role or user to `items`. */
static enum etcd_error import_item(struct edit *edit, enum auth_kind kind, struct slice given,
                                   struct buf *items)
{
    edit->name = protobuf_bytes(given, IMPORT_NAME);
    if (edit->name.size == 0 || !protobuf_is_message(given)) {
        return ETCD_ERR_MALFORMED;
    }
    if (edit->name.size > AUTH_NAME_SIZE_MAX || given.size > ITEM_SIZE_MAX) {
        return ETCD_ERR_REQUEST_TOO_LARGE;
    }
    buf_clear(edit->value);
    struct reader reader = reader_of(given);
    for (struct slice listed; next_repeated(&reader, AUTH_LISTED, &listed);) {
        if (kind == AUTH_ROLE) {
            import_permission(edit, listed);
        } else if (listed.size > 0) {
            protobuf_put_message(edit->value, AUTH_LISTED, listed);
        }
    }
    if (kind == AUTH_USER) {
        import_password(edit, protobuf_bytes(given, IMPORT_PASSWORD_HASH));
    }
    buf_put_u8(items, (uint8_t)kind);
    buf_put_sized(items, edit->name);
    buf_put_sized(items, buf_slice(edit->value));
    return edit->value->size > ITEM_SIZE_MAX ? ETCD_ERR_REQUEST_TOO_LARGE : ETCD_OK;
}

static enum etcd_error import_items(struct edit *edit, struct slice message, struct buf *items)
{
    enum etcd_error error = ETCD_OK;
    bool has_root = false;
    struct reader reader = reader_of(message);
    for (struct protobuf_field field; error == ETCD_OK && protobuf_next(&reader, &field);) {
        if (field.number == IMPORT_ROLE) {
            error = import_item(edit, AUTH_ROLE, field.bytes, items);
        } else if (field.number == IMPORT_USER) {
            error = import_item(edit, AUTH_USER, field.bytes, items);
            if (slice_equal(edit->name, AUTH_ROOT)) {
                has_root = auth_has_role(field.bytes, AUTH_ROOT);
            }
        }
    }
    const bool lacks_root = edit->facts.enabled != 0 && !has_root;
    return error == ETCD_OK && lacks_root ? ETCD_ERR_ROOT_ROLE_MISSING : error;
}

/* Never disables auth. Only administrators import, so root administers as it has in etcd. */
enum etcd_error auth_import(struct writer *writer, struct slice message)
{
    struct map *map = &writer->store->map;
    struct edit edit = {
        .map = map, .facts = auth_facts(auth_items(map)), .value = &writer->store->value};
    const struct slice offered = protobuf_bytes(message, IMPORT_SECRET);
    if (offered.size != AUTH_SECRET_SIZE) {
        return ETCD_ERR_MALFORMED;
    }
    edit.facts.revision++;
    if (edit.facts.enabled == 0 && protobuf_number(message, IMPORT_ENABLES_AUTH) != 0) {
        edit.facts.enabled = edit.facts.revision;
        edit.facts.root_administers = true;
    }
    struct buf secret = {0};
    struct buf items = {0};
    buf_append_slice(&secret, edit.facts.secret.size > 0 ? edit.facts.secret : offered);
    const enum etcd_error error = import_items(&edit, message, &items);
    if (error == ETCD_OK) {
        map_select(map, ETCD_AUTH_DATABASE);
        (void)map_clear(map);
        for (struct reader reader = reader_of(buf_slice(&items)); reader.left > 0;) {
            const enum auth_kind kind = (enum auth_kind)reader_u8(&reader);
            const struct slice name = reader_sized(&reader);
            buf_set(edit.value, reader_sized(&reader));
            (void)store(&edit, kind, name);
        }
        store_facts(&edit, buf_slice(&secret));
    }
    buf_done(&secret);
    buf_done(&items);
    return error;
}
