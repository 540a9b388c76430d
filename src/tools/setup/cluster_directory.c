#include "tools/setup/cluster_directory.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <unistd.h>

#define REFUSED(owner, ...)                                                                        \
    EXPLAINED(KV_ERR_IO, (owner)->signer.directory.error, sizeof(owner)->signer.directory.error,   \
              __VA_ARGS__)

/* ---- finding it ---- */

static bool has_file(const char *directory, const char *name)
{
    char path[CLUSTER_FILE_SIZE];
    return snprintf(path, sizeof path, "%s/%s", directory, name) < (int)sizeof path &&
           access(path, F_OK) == 0;
}

/* Returns the id in a name such as server-4.conf, or 0. */
static uint64_t id_of_file(const char *name)
{
    static const char prefix[] = "server-";
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return 0;
    }
    const char *digits = name + strlen(prefix);
    const size_t size = strcspn(digits, ".");
    uint64_t id = 0;
    return strcmp(digits + size, ".conf") == 0 && number_parse_digits(slice_of(digits, size), &id)
               ? id
               : 0;
}

static uint64_t next_server(const char *directory, uint64_t after)
{
    DIR *listing = opendir(directory);
    if (listing == NULL) {
        return 0;
    }
    uint64_t next = 0;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        const uint64_t id = id_of_file(entry->d_name);
        next = id > after && (next == 0 || id < next) ? id : next;
    }
    (void)closedir(listing);
    return next;
}

bool cluster_directory_exists(const char *path)
{
    return strlen(path) < CLUSTER_PATH_SIZE && has_file(path, CLUSTER_CERTIFICATES "/ca-key.pem") &&
           (has_file(path, OPTIONS_ADMIN_FILE) || next_server(path, 0) != 0);
}

bool cluster_directory_has_certificate(const char *path, const char *name)
{
    char file[sizeof CLUSTER_CERTIFICATES "/.pem" + SIGNER_NAME_SIZE];
    (void)snprintf(file, sizeof file, CLUSTER_CERTIFICATES "/%s.pem", name);
    return has_file(path, file);
}

static bool copy_if_exists(const char *path, char ret_path[CLUSTER_PATH_SIZE])
{
    text_copy(ret_path, CLUSTER_PATH_SIZE, slice_of_string(path));
    return cluster_directory_exists(path);
}

bool cluster_directory_find(const char *config, char ret_path[CLUSTER_PATH_SIZE])
{
    char path[PATH_MAX];
    if (config == NULL || realpath(config, path) == NULL) {
        return false;
    }
    *strrchr(path, '/') = '\0';
    return copy_if_exists(path, ret_path);
}

bool cluster_directory_find_default(char ret_path[CLUSTER_PATH_SIZE])
{
    char *path = options_default_directory();
    const bool exists = copy_if_exists(path, ret_path);
    free(path);
    return exists;
}

/* ---- opening it ---- */

int cluster_directory_init(struct cluster_directory *directory, const char *path, uint32_t days,
                           const char *names)
{
    uint64_t usual_days = 0;
    const struct option *option = &option_table[OPTION_DAYS];
    CHECK(option_parse(option, slice_of_string(option->initial), &usual_days));
    const int err = signer_init(&directory->signer, days != 0 ? days : (uint32_t)usual_days, names);
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    text_copy(directory->path, sizeof directory->path, slice_of(path, size));
    (void)snprintf(directory->certificates, sizeof directory->certificates,
                   "%s/" CLUSTER_CERTIFICATES, directory->path);
    return size < sizeof directory->path
               ? err
               : REFUSED(directory, "the path %.100s... is too long", path);
}

static int check_authority(struct cluster_directory *directory)
{
    char path[CLUSTER_FILE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    cluster_directory_admin_path(directory, path);
    (void)config_file_read_first(path, error, sizeof error, &file);
    struct buf blocks = {0};
    if (file != NULL) {
        config_copy_blocks(buf_slice(&file->text), &blocks);
    }
    const bool is_other =
        blocks.size > 0 && !signer_shares_authority(&directory->signer, buf_slice(&blocks));
    buf_done(&blocks);
    config_file_free(file);
    return !is_other ? 0
                     : REFUSED(directory,
                               "%s/ca.pem is not the CA of this cluster, so nothing was changed. "
                               "Restore that directory from a backup. To switch to the new CA, "
                               "append the old one: openssl x509 -in " OPTIONS_ADMIN_FILE
                               " >> " CLUSTER_CERTIFICATES "/ca.pem",
                               directory->certificates);
}

int cluster_directory_open(struct cluster_directory *directory)
{
    destination_make_parents(directory->certificates);
    const int err = signer_open(&directory->signer, directory->certificates);
    return err != 0 ? err : check_authority(directory);
}

void cluster_directory_done(struct cluster_directory *directory)
{
    signer_done(&directory->signer);
    buf_done(&directory->server_comments);
    buf_done(&directory->model);
}

void cluster_directory_admin_path(const struct cluster_directory *directory,
                                  char ret_path[CLUSTER_FILE_SIZE])
{
    (void)snprintf(ret_path, CLUSTER_FILE_SIZE, "%s/" OPTIONS_ADMIN_FILE, directory->path);
}

bool cluster_directory_server_path(const struct cluster_directory *directory, uint64_t id,
                                   char ret_path[CLUSTER_FILE_SIZE])
{
    (void)snprintf(ret_path, CLUSTER_FILE_SIZE, "%s/server-%" PRIu64 ".conf", directory->path, id);
    return access(ret_path, F_OK) == 0;
}

uint64_t cluster_directory_next_server(const struct cluster_directory *directory, uint64_t after)
{
    return next_server(directory->path, after);
}

uint64_t cluster_directory_find_machine(const struct cluster_directory *directory, const char *name)
{
    uint64_t found = 0;
    for (uint64_t number = 0; (number = next_server(directory->path, number)) != 0;) {
        char path[CLUSTER_FILE_SIZE];
        char error[OPTIONS_ERROR_SIZE];
        struct config_file *file = NULL;
        (void)cluster_directory_server_path(directory, number, path);
        (void)config_file_read_first(path, error, sizeof error, &file);
        if (file != NULL && slice_equal(cluster_file_address(file), slice_of_string(name))) {
            found = number;
        }
        config_file_free(file);
    }
    return found;
}

/* ---- writing ---- */

static int write_file(struct cluster_directory *directory, const char *path, struct slice text)
{
    struct certificate_directory *errors = &directory->signer.directory;
    return config_save_text(path, text, errors->error, sizeof errors->error);
}

/* The key comes last and `tls = require` first, so a truncated copy is refused instead of running
 * without TLS. */
int cluster_directory_write_machine(struct cluster_directory *directory,
                                    const struct listed_member *machine,
                                    const struct option_set *options, struct slice sections)
{
    char host[ADDRESS_SIZE_MAX];
    char path[CLUSTER_FILE_SIZE];
    struct buf text = {0};
    struct option_set others = *options; /* borrows the values */
    others.at[OPTION_TLS] = NULL;
    address_host(machine->address, host);
    (void)cluster_directory_server_path(directory, machine->id, path);
    buf_print(&text,
              "# A machine of a kvapp cluster. Keep this file secret: it contains a private key.\n"
              "# `kvapp server --help` lists the options, and `kvapp config check FILE` checks "
              "them.\n"
              "tls = %s\n",
              options->at[OPTION_TLS] != NULL ? options->at[OPTION_TLS] : "require");
    option_set_write_lines(&others, &text);
    buf_append_slice(&text, sections);
    buf_append_slice(&text, buf_slice(&directory->server_comments));
    buf_print(&text, "\n# The first CA and certificate, and the key. Later ones come from the "
                     "cluster.\n");
    int err = signer_put_machine(&directory->signer, host, buf_slice(&directory->model), &text);
    err = err != 0 ? err : write_file(directory, path, buf_slice(&text));
    buf_done(&text);
    return err;
}

static int put_user(struct cluster_directory *directory, const char *user, struct buf *out)
{
    struct certificate_pair pair;
    const int err = signer_add_client(&directory->signer, user, &pair);
    return err != 0 ? err : certificate_directory_bundle(&directory->signer.directory, &pair, out);
}

int cluster_directory_write_admin(struct cluster_directory *directory,
                                  const struct option_set *options, const char *password)
{
    char path[CLUSTER_FILE_SIZE];
    struct buf text = {0};
    cluster_directory_admin_path(directory, path);
    buf_print(&text, "# The administrator's login for a kvapp cluster. Keep this file secret.\n"
                     "tls = require\n");
    option_set_write_lines(options, &text);
    buf_print(&text, "%s = %s\n", config_password.name, password);
    buf_print(&text, "\n# The CA, then this file's own certificate and key. `kvapp cert --renew` "
                     "updates them.\n");
    int err = put_user(directory, options->at[OPTION_USER], &text);
    err = err != 0 ? err : write_file(directory, path, buf_slice(&text));
    buf_done(&text);
    return err;
}

struct slice cluster_file_address(const struct config_file *file)
{
    return file->settings[OPTION_MACHINE].line != 0
               ? file->settings[OPTION_MACHINE].text
               : config_file_setting(file, config_file_next_shard(file, 0), OPTION_BIND)->text;
}

/* Appends the blocks that a file needs. */
static int put_blocks(struct cluster_directory *directory, const struct config_file *file,
                      struct buf *out)
{
    const struct slice owner =
        file->is_for_client ? file->settings[OPTION_USER].text : cluster_file_address(file);
    if (owner.size == 0 || (file->is_for_client && !signer_accepts_user(owner))) {
        return REFUSED(directory, "%s needs a valid `%s` line, which names its certificate",
                       file->path, file->is_for_client ? "user" : "bind");
    }
    if (file->is_for_client) {
        return put_user(directory, (const char *)owner.data, out);
    }
    char host[ADDRESS_SIZE_MAX];
    address_host((const char *)owner.data, host);
    struct buf own = {0};
    config_copy_blocks(buf_slice(&file->text), &own);
    const int err =
        signer_put_machine(&directory->signer, host,
                           buf_slice(directory->model.size > 0 ? &directory->model : &own), out);
    buf_done(&own);
    return err;
}

int cluster_directory_refresh(struct cluster_directory *directory, const struct config_file *file,
                              bool *ret_has_changed)
{
    struct buf blocks = {0};
    struct buf text = {0};
    int err = put_blocks(directory, file, &blocks);
    config_edit_blocks(buf_slice(&file->text), buf_slice(&blocks), &text);
    *ret_has_changed = err == 0 && !slice_equal(buf_slice(&text), buf_slice(&file->text));
    if (*ret_has_changed) {
        err = write_file(directory, file->path, buf_slice(&text));
    }
    buf_done(&blocks);
    buf_done(&text);
    return err;
}

int cluster_directory_edit(struct cluster_directory *directory, const char *path,
                           const struct config_change *changes, size_t count)
{
    struct certificate_directory *errors = &directory->signer.directory;
    struct config_file *file = NULL;
    bool has_changed;
    int err = config_save(path, changes, count, errors->error, sizeof errors->error);
    if (err == 0) {
        err = config_file_read_first(path, errors->error, sizeof errors->error, &file) == 0
                  ? cluster_directory_refresh(directory, file, &has_changed)
                  : KV_ERR_INVALID;
    }
    config_file_free(file);
    return err;
}

void cluster_password_new(char ret_password[CLUSTER_PASSWORD_SIZE])
{
    uint8_t bytes[CLUSTER_PASSWORD_SIZE / 2];
    const int is_random = RAND_priv_bytes(bytes, sizeof bytes);
    CHECK(is_random == 1);
    for (size_t i = 0; i < sizeof bytes; i++) {
        (void)snprintf(ret_password + 2 * i, 3, "%02x", bytes[i]);
    }
}
