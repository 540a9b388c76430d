#include "tools/restore/restore_access.h"

#include "base/hash.h"
#include "cluster/protections/recorded.h"
#include "config/config_file.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"
#include "log/data_dir.h"
#include "log/facts.h"
#include "store/commands/store.h"
#include "store/kv/kv.h"
#include "store/records/trust.h"
#include "store/records/users.h"
#include "store/users/user.h"
#include "tools/cert/pem_keys.h"
#include "tools/common/exit_status.h"
#include "tools/setup/revoked_file.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

static const char tool[] = "restore";

static bool has_tls(const struct config_file *file)
{
    return file != NULL && (file->key_line != 0 || file->settings[OPTION_TLS_CERT].line != 0);
}

/* ---- revocations ---- */

static int write_facts(const char *directory, struct slice keys)
{
    char path[PATH_MAX];
    struct stat owner;
    struct buf bytes = {0};
    facts_encode(&(struct facts){.revoked = keys}, &bytes);
    (void)snprintf(path, sizeof path, "%s/" FACTS_NAME, directory);
    const bool has_owner = stat(directory, &owner) == 0;
    owner.st_mode = S_IFREG | S_IRUSR | S_IWUSR;
    const bool is_written =
        has_owner && destination_replace(path, buf_slice(&bytes), &owner, S_IRUSR | S_IWUSR);
    const int number = errno;
    buf_done(&bytes);
    return is_written
               ? EXIT_DONE
               : tool_error(tool, EXIT_FAILED, "%s cannot be written: %s", path, strerror(number));
}

int restore_revocations(const struct config_file *file, struct slice recorded, struct slice known,
                        const char *directory, bool warns)
{
    struct revoked_file revoked = {0};
    int exit_status = file == NULL || revoked_file_open(&revoked, file->path)
                          ? EXIT_DONE
                          : tool_error(tool, EXIT_FAILED, "%s", revoked.error);
    const bool has_list =
        file != NULL && revoked_read_comments(buf_slice(&file->text), &revoked.keys);
    const bool knows_more = key_set_add(&revoked.keys, known);
    if (exit_status == EXIT_DONE && revoked.keys.size > 0) {
        exit_status = write_facts(directory, buf_slice(&revoked.keys));
    }
    if (exit_status == EXIT_DONE && revoked.keys.size > 0 && file != NULL) {
        printf("Revoked keys that stay revoked: %zu, as listed in %s.\n",
               revoked.keys.size / KEY_HASH_SIZE,
               knows_more       ? "this machine's saved state"
               : revoked.exists ? revoked.path
                                : file->path);
    }
    if (warns && !has_list && !revoked.exists &&
        (has_tls(file) || recorded_parse(recorded).tls.size > 0)) {
        (void)fprintf(
            stderr,
            "kvapp restore: %scertificates that were revoked after this backup may be valid "
            "again: once the cluster runs, run `kvapp client revoke reapply` on the "
            "administrator's machine\n",
            revoked.keys.size > 0 ? "other " : "");
    }
    revoked_file_done(&revoked);
    return exit_status;
}

/* ---- protections ---- */

/* The record shows the first bytes of each key. */
bool restore_embeds_authority(const struct config_file *file, struct slice recorded)
{
    struct buf blocks = {0};
    struct buf keys = {0};
    bool is_found = false;
    config_copy_blocks(buf_slice(&file->text), &blocks);
    pem_add_keys(buf_slice(&blocks), PEM_AUTHORITIES, &keys);
    for (size_t at = 0; at < keys.size && recorded.size > 0; at += KEY_HASH_SIZE) {
        char mark[sizeof "(key 12345678)"];
        (void)snprintf(mark, sizeof mark, "(key %.8s)",
                       key_hash_text(slice_of(keys.data + at, KEY_HASH_SIZE)).text);
        is_found = is_found || memmem(recorded.data, recorded.size, mark, strlen(mark)) != NULL;
    }
    buf_done(&blocks);
    buf_done(&keys);
    return is_found;
}

static struct recorded_protections protections_of(const struct config_file *file)
{
    if (file == NULL) {
        return (struct recorded_protections){0};
    }
    const struct config_setting *settings = file->settings;
    return (struct recorded_protections){
        .tls = settings[OPTION_TLS].line == 0 && has_tls(file) ? slice_of_string("require")
                                                               : settings[OPTION_TLS].text,
        .tls_clients = settings[OPTION_TLS_CLIENTS].text,
        .audit_keys = settings[OPTION_AUDIT_KEYS].text,
        .audit = settings[OPTION_AUDIT].text,
    };
}

static bool add_to_file(const char *path, const struct lost_protection *lost, size_t count)
{
    struct config_change changes[LOST_PROTECTIONS_MAX];
    char error[OPTIONS_ERROR_SIZE];
    CHECK(count <= LOST_PROTECTIONS_MAX);
    for (size_t i = 0; i < count; i++) {
        changes[i] = (struct config_change){.option = option_find(slice_of_string(lost[i].option)),
                                            .value = lost[i].value};
    }
    const bool is_saved = config_save(path, changes, count, error, sizeof error) == 0;
    if (!is_saved) {
        (void)fprintf(stderr, "kvapp restore: %s\n", error);
    }
    return is_saved;
}

void restore_protections(const struct config_file *file, struct slice recorded, bool is_of_cluster)
{
    const struct recorded_protections old = recorded_parse(recorded);
    const struct recorded_protections present = protections_of(file);
    struct lost_protection lost[LOST_PROTECTIONS_MAX];
    struct buf text = {0};
    const size_t count = recorded_find_lost(&old, &present, lost);
    const bool is_of_init = file != NULL && file->key_line != 0;
    const bool has_old_authority =
        is_of_init && (is_of_cluster || restore_embeds_authority(file, old.tls_ca));
    recorded_put_lost(lost, count, &text);
    if (is_of_init && !has_old_authority && old.tls_ca.size > 0) {
        (void)fprintf(stderr,
                      "kvapp restore: %s has another CA than the backup's cluster, so applications "
                      "need its ca.pem. `kvapp init --restore` keeps the old CA\n",
                      file->path);
    }
    if (count > 0 && has_old_authority && add_to_file(file->path, lost, count)) {
        printf("Added the protections of the backup's cluster to %s: %.*s\n", file->path,
               SLICE_ARGS(buf_slice(&text)));
    } else if (count > 0) {
        (void)fprintf(stderr,
                      "kvapp restore: the backup's cluster ran with %.*s: start the servers with "
                      "the same options\n",
                      SLICE_ARGS(buf_slice(&text)));
    }
    buf_done(&text);
}

/* ---- users ---- */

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
