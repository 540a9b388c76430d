#include "tools/recovery/restore_users.h"

#include "base/hash.h"
#include "config/config_file.h"
#include "store/commands/store.h"
#include "store/kv/kv.h"
#include "store/records/trust.h"
#include "store/records/users.h"
#include "store/users/user.h"

#include <stdio.h>

bool restore_users_read(const struct config_file *file, struct withdrawn_file *changes)
{
    *changes = (struct withdrawn_file){0};
    return file == NULL || (withdrawn_file_open(changes, file->path) &&
                            withdrawn_read_comments(changes, buf_slice(&file->text), file->path));
}

uint64_t restore_users_digest(const struct withdrawn_file *changes)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < changes->count; i++) {
        const struct changed_user *user = &changes->users[i];
        digest += hash_bytes_seeded(user->name.data, user->name.size, user->time_ms);
    }
    return digest;
}

/* Returns whether the state had older rules of the user. */
static bool apply(const struct changed_user *user, struct kv *kv)
{
    struct store *store = kv_store(kv);
    const struct slice name = buf_slice(&user->name);
    const bool is_default = slice_equal(name, slice_of_string(user_default_name));
    struct item_place place;
    map_select(&store->map, USERS_DATABASE);
    const struct item *item = map_locate(&store->map, name, &place);
    if ((item == NULL && !is_default) ||
        !changed_user_outdates(user,
                               item != NULL ? item->value : slice_of_string(user_default_rules),
                               kv_time_ms(kv))) {
        return false;
    }
    if (user->rules.size > 0) {
        map_put(&store->map, &place, name, buf_slice(&user->rules), 0);
    } else if (!is_default) {
        map_delete(&store->map, item);
        trust_forget_user(store, name);
    }
    return true;
}

void restore_users_report(const struct kv *kv, bool has_changes)
{
    (void)fflush(stdout);
    if (users_digest(kv_map(kv)) != 0) {
        (void)fputs(has_changes
                        ? "Note: only changes of users that `kvapp client` made on the "
                          "administrator's machine are known. Repeat any others that are newer "
                          "than this data.\n"
                        : "Note: passwords and users that were withdrawn after this data was "
                          "written work again. Once the cluster runs, run `kvapp client revoke "
                          "reapply` on the administrator's machine, and repeat any changes that "
                          "were made elsewhere.\n",
                    stderr);
    }
    if (kv_etcd_users_digest(kv_map(kv)) != 0) {
        (void)fputs("Note: etcd's users and roles are as old as this data. Repeat later changes "
                    "with etcdctl.\n",
                    stderr);
    }
}

void restore_users_apply(const struct withdrawn_file *changes, struct kv *kv, bool reports)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct changed_user *user = &changes->users[i];
        if (apply(user, kv) && reports) {
            printf("The user %.*s %s.\n", SLICE_ARGS(buf_slice(&user->name)),
                   user->rules.size == 0 ? "stays deleted"
                                         : "keeps its newer passwords and permissions");
        }
    }
    if (reports) {
        restore_users_report(kv, changes->exists);
    }
}
