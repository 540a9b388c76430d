#include "tools/recovery/restore_trust.h"

#include "cluster/protections/recorded.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"
#include "log/data_dir.h"
#include "log/facts.h"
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

int restore_revocations(const struct config_file *file, struct slice recorded,
                        const char *directory, bool warns)
{
    struct revoked_file revoked = {0};
    int exit_status = file == NULL || revoked_file_open(&revoked, file->path)
                          ? EXIT_DONE
                          : tool_error(tool, EXIT_FAILED, "%s", revoked.error);
    const bool has_list =
        file != NULL && revoked_read_comments(buf_slice(&file->text), &revoked.keys);
    if (exit_status == EXIT_DONE && revoked.keys.size > 0) {
        exit_status = write_facts(directory, buf_slice(&revoked.keys));
    }
    if (exit_status == EXIT_DONE && revoked.keys.size > 0) {
        printf("Revoked keys that stay revoked: %zu, as listed in %s.\n",
               revoked.keys.size / KEY_HASH_SIZE, revoked.exists ? revoked.path : file->path);
    }
    if (warns && !has_list && !revoked.exists &&
        (has_tls(file) || recorded_parse(recorded).tls.size > 0)) {
        (void)fprintf(stderr,
                      "kvapp restore: certificates that were revoked after this backup are valid "
                      "again: once the cluster runs, run `kvapp client revoke reapply` on the "
                      "administrator's machine\n");
    }
    revoked_file_done(&revoked);
    return exit_status;
}

/* ---- protections ---- */

/* The record shows the first bytes of each key. */
static bool embeds_recorded_authority(const struct config_file *file, struct slice recorded)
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

void restore_protections(const struct config_file *file, struct slice recorded)
{
    const struct recorded_protections old = recorded_parse(recorded);
    const struct recorded_protections present = protections_of(file);
    struct lost_protection lost[LOST_PROTECTIONS_MAX];
    struct buf text = {0};
    const size_t count = recorded_find_lost(&old, &present, lost);
    const bool is_of_init = file != NULL && file->key_line != 0;
    const bool has_old_authority = is_of_init && embeds_recorded_authority(file, old.tls_ca);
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
