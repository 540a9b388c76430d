/*
 * A configuration file may be checked on a different machine from its server, or by a different
 * user. So an unusable path is only a note, not an error:
 *
 *   - if its parent directory is missing, and the data directory is absolute and also missing
 *   - if the data directory belongs to another user, whose permissions this process lacks
 */
#include "tools/config_check/machine_check.h"

#include "base/memory.h"
#include "base/protected_mode.h"
#include "config/config_file.h"
#include "config/program/founding_record.h"
#include "config/review.h"
#include "io/address.h"
#include "io/tls.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"
#include "server/process/audit.h"
#include "server/process/cluster_options.h"
#include "tools/data_reader/inspection.h"
#include "tools/probe/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <libgen.h>
#include <pwd.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct machine {
    const struct options *options;
    struct kvapp_node_options node;
    bool may_be_elsewhere; /* The data directory has an absolute path, and is missing. */
    bool is_other_user;    /* It belongs to a user whose rights this process does not have. */
    char as_user[96];      /* names that user if this process has taken the rights; or "" */
    size_t mistakes;
};

static void report(struct machine *machine, enum option_id id, bool is_certain,
                   const char *sentence)
{
    char place[CONFIG_PLACE_SIZE] = "";
    if (machine->options->file != NULL) {
        config_file_place(machine->options->file, id, place, sizeof place);
    }
    (void)fprintf(stderr, "%s%s%s%s\n", place,
                  is_certain ? "" : "note, if the server runs on this machine as this user: ",
                  sentence, machine->as_user);
    machine->mistakes += is_certain;
}

/* Returns 0, or the errno of access(2) for the folder of a path. */
static int folder_error(const char *path, int mode)
{
    char *copy = memory_copy_string(path);
    const int error = access(dirname(copy), mode) == 0 ? 0 : errno;
    free(copy);
    return error;
}

static void report_path(struct machine *machine, enum option_id id, const char *path,
                        const char *sentence)
{
    const bool is_elsewhere = machine->may_be_elsewhere && folder_error(path, F_OK) == ENOENT;
    const bool is_hidden = machine->is_other_user && strstr(sentence, "ermission denied") != NULL;
    report(machine, id, !is_elsewhere && !is_hidden, sentence);
}

/* Root may read every key, but the service may not. */
static void become_owner(struct machine *machine)
{
    struct stat about;
    if (stat(machine->node.data_dir, &about) != 0) {
        machine->may_be_elsewhere = errno == ENOENT && machine->node.data_dir[0] == '/';
        machine->is_other_user = errno == EACCES;
        return;
    }
    const struct passwd *owner =
        geteuid() == 0 && about.st_uid != 0 ? getpwuid(about.st_uid) : NULL;
    if (owner != NULL && initgroups(owner->pw_name, owner->pw_gid) == 0 &&
        setgid(owner->pw_gid) == 0 && setuid(owner->pw_uid) == 0) {
        (void)snprintf(machine->as_user, sizeof machine->as_user,
                       " (checked as %.40s, who owns the data directory)", owner->pw_name);
    }
    machine->is_other_user = about.st_uid != geteuid();
}

/* ---- the data directory ---- */

/* Returns 0, or why files cannot be made in the directory. A server makes it, and its parents. */
static int directory_error(const char *path)
{
    char *copy = memory_copy_string(path);
    char *existing = copy;
    struct stat about;
    int error = stat(existing, &about) == 0 ? 0 : errno;
    while (error == ENOENT && strcmp(existing, ".") != 0) {
        existing = dirname(existing);
        error = stat(existing, &about) == 0 ? 0 : errno;
    }
    if (error == 0) {
        error = !S_ISDIR(about.st_mode) ? ENOTDIR : access(existing, W_OK | X_OK) == 0 ? 0 : errno;
    }
    free(copy);
    return error;
}

static void check_data_dir(struct machine *machine)
{
    char sentence[OPTIONS_ERROR_SIZE];
    const int error = directory_error(machine->node.data_dir);
    if (error != 0) {
        (void)snprintf(sentence, sizeof sentence, "data-dir: cannot create files in %.500s: %s",
                       machine->node.data_dir, strerror(error));
        const bool may_be_allowed = machine->may_be_elsewhere || machine->is_other_user;
        report(machine, OPTION_DATA_DIR, error == ENOTDIR || !may_be_allowed, sentence);
    }
}

static void check_identity(struct machine *machine)
{
    char sentence[OPTIONS_ERROR_SIZE];
    struct node_config config;
    struct inspection inspection;
    const char *path = machine->node.data_dir;
    if (node_config_init(&machine->node, &config, sentence, sizeof sentence) != 0 ||
        config.replace_lost || inspection_open(&inspection, path, sentence, sizeof sentence) != 0) {
        return;
    }
    const struct identity *owner = data_dir_owner(&inspection.dir);
    if (owner != NULL && owner->node_id != config.id) {
        (void)snprintf(sentence, sizeof sentence,
                       "data-dir: %.500s belongs to node %" PRIu64 ", and this is node %" PRIu64
                       "; correct data-dir or the node id",
                       path, owner->node_id, config.id);
        report(machine, OPTION_DATA_DIR, true, sentence);
    }
    inspection_done(&inspection);
}

static void check_record(struct machine *machine)
{
    char ignored[OPTIONS_ERROR_SIZE];
    struct node_config config = {0};
    struct founding_record record;
    struct buf warning = {0};
    (void)node_config_init(&machine->node, &config, ignored, sizeof ignored);
    founding_record_init(&record, machine->options, config.list_hash);
    if (machine->node.join == NULL && founding_record_forbids(&record, &warning) &&
        warning.size > 0) {
        report(machine, OPTION_DATA_DIR, false, (const char *)warning.data);
    }
    buf_done(&warning);
}

/* ---- protected mode ---- */

/*
 * The part of `kvapp config check` that predicts whether protected mode will deny clients.
 *
 * A file without a password proves nothing, because users are stored in the cluster. So the running
 * server is asked, if its data directory and its address are on this machine. Otherwise the finding
 * is only a note.
 */

/* Prints its findings on standard error, and returns the number of errors. */
static size_t protected_check(struct io *io, const struct options *options,
                              const struct kvapp_node_options *node)
{
    struct node_config config;
    char error[OPTIONS_ERROR_SIZE];
    if (!node->protected_mode || node->witness || review_has_password(options) ||
        node_config_init(node, &config, error, sizeof error) != 0) {
        return 0;
    }
    const bool serves_clients = !address_is_loopback(config.client_listen);
    const bool serves_http =
        config.monitoring_host[0] != '\0' && !address_host_is_loopback(config.monitoring_host);
    if (!serves_clients && !serves_http) {
        return 0;
    }
    struct io_addresses addresses;
    const bool is_here = access(node->data_dir, F_OK) == 0 &&
                         io_resolve(io, config.client_listen, &addresses) == 0 &&
                         io_is_own_address(&addresses.at[0]);
    const enum probe_access found = is_here ? probe_access(io, options) : PROBE_ACCESS_UNKNOWN;
    if (found == PROBE_ACCESS_LOGIN) {
        return 0;
    }
    const bool is_open = found == PROBE_ACCESS_OPEN;
    (void)fprintf(stderr, "%s: %s, so protected mode will deny %s. " PROTECTED_MODE_REMEDY "\n",
                  options->file != NULL ? options->file->path : "the options",
                  is_open ? "the running server's default user has no password"
                          : "note: the default user may have no password",
                  serves_clients ? "clients on other machines, and the server will not become ready"
                                 : "the metrics and the console to other machines");
    return is_open && serves_clients;
}

/* ---- the other files ---- */

static void check_audit(struct machine *machine)
{
    char sentence[OPTIONS_ERROR_SIZE];
    const char *where = options_string(machine->options, OPTION_AUDIT);
    const char *path = where == NULL ? NULL : audit_log_check(where, sentence, sizeof sentence);
    if (path != NULL) {
        report_path(machine, OPTION_AUDIT, path, sentence);
    }
}

static void check_password(struct machine *machine)
{
    char sentence[OPTIONS_ERROR_SIZE];
    struct cluster_options room;
    struct kvapp_node_options node;
    if (cluster_options_fill(machine->options, &room, &node, sentence, sizeof sentence) == 0) {
        return;
    }
    const char *path = options_string(machine->options, OPTION_REQUIREPASS_FILE);
    if (path != NULL) {
        report_path(machine, OPTION_REQUIREPASS_FILE, path, sentence);
    } else {
        report(machine, OPTION_CHANGES_STREAM, true, sentence);
    }
}

static void check_tls(struct machine *machine, struct io *io)
{
    static const enum option_id others[] = {OPTION_TLS_KEY, OPTION_TLS_CA};
    const struct io_tls_options files = {.certificate = machine->node.tls_certificate,
                                         .key = machine->node.tls_key,
                                         .authorities = machine->node.tls_authorities};
    char sentence[OPTIONS_ERROR_SIZE];
    struct io_tls *tls = NULL;
    if (files.certificate == NULL || io_tls_new(io, &files, sentence, sizeof sentence, &tls) == 0) {
        io_tls_free(tls);
        return;
    }
    enum option_id id = OPTION_TLS_CERT; /* unless the sentence names another file */
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        const char *path = options_string(machine->options, others[i]);
        id = path != NULL && strstr(sentence, path) != NULL ? others[i] : id;
    }
    report_path(machine, id, options_string(machine->options, id), sentence);
}

size_t machine_check(const struct options *options, bool is_shared)
{
    char sentence[OPTIONS_ERROR_SIZE];
    struct machine machine = {.options = options};
    kvapp_node_options_init(&machine.node);
    CHECK(server_options_fill(options, &machine.node, sentence, sizeof sentence) == 0);
    /* The default depends on where the server is started, which need not be here. */
    if (options_given(options, OPTION_DATA_DIR)) {
        check_record(&machine);
        become_owner(&machine);
        check_data_dir(&machine);
        if (!is_shared) {
            check_identity(&machine);
        }
    }
    check_audit(&machine);
    check_password(&machine);
    struct io *io = NULL;
    const bool needs_uring = machine.node.io == KVAPP_IO_URING;
    char reason[256];
    if (io_new(needs_uring ? IO_BACKEND_URING : IO_BACKEND_PORTABLE, reason, sizeof reason, &io) !=
        0) {
        (void)snprintf(sentence, sizeof sentence, "io: cannot initialize I/O: %s", reason);
        report(&machine, OPTION_IO, !machine.may_be_elsewhere, sentence);
        return machine.mistakes;
    }
    check_tls(&machine, io);
    machine.mistakes += protected_check(io, options, &machine.node);
    io_free(io);
    return machine.mistakes;
}
