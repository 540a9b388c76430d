/* `kvapp reset-admin`: restores an administrator through the data directory of a running server.
 * server/admin_reset.h has the server's side. */
#include "tools/subcommands.h"

#include "config/config_file.h"
#include "config/program/password.h"
#include "tools/common/exit_status.h"
#include "tools/machine/machine.h"
#include "tools/recovery/recover_candidates.h"
#include "tools/setup/handover.h"

#include "base/fixed_text.h"
#include "io/request_file.h"
#include "server/admin_reset.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { PASSWORD_BYTES = 24, POLL_MS = 20 };

static const char tool[] = "reset-admin";

static bool find_password(const struct options *options, char ret_password[PASSWORD_SIZE],
                          char *error, size_t error_size)
{
    const char *path = options_string(options, OPTION_NEW_PASSWORD_FILE);
    if (path != NULL) {
        const char *option = option_table[OPTION_NEW_PASSWORD_FILE].name;
        if (!password_read_file(option, path, ret_password, error, error_size)) {
            return false;
        }
        const char *mistake = ret_password[0] == '\0'
                                  ? "the file has only empty lines"
                                  : password_guessable(slice_of_string(ret_password));
        mistake = mistake != NULL ? mistake : password_suspicion(ret_password);
        if (mistake != NULL) {
            (void)snprintf(error, error_size, "--%s: %s", option, mistake);
        }
        return mistake == NULL;
    }
    uint8_t bytes[PASSWORD_BYTES];
    if (getentropy(bytes, sizeof bytes) != 0) {
        return EXPLAINED(false, error, error_size, "cannot generate a password: %s",
                         strerror(errno));
    }
    for (size_t i = 0; i < sizeof bytes; i++) {
        (void)snprintf(ret_password + 2 * i, 3, "%02x", bytes[i]);
    }
    return true;
}

static int explain_failure(const char *directory, int err)
{
    switch (-err) {
    case ENOENT:
    case ENOTDIR:
        return tool_error(tool, EXIT_USAGE,
                          "%s is not a server's data directory; specify it with --data-dir or "
                          "--config",
                          directory);
    case EBUSY:
        return tool_error(tool, EXIT_FAILED, "another reset-admin is running in %s", directory);
    case EACCES:
    case EPERM:
        return tool_error(
            tool, EXIT_FAILED,
            "cannot write to %s: %s; run this command as the server's user or as root", directory,
            strerror(-err));
    default:
        return tool_error(tool, EXIT_FAILED,
                          "cannot write to %s: %s; fix that, or use another server", directory,
                          strerror(-err));
    }
}

/* Returns EXIT_DONE, or prints an error. */
static int ask_server(const struct options *options, const char *request)
{
    const char *directory = options_string(options, OPTION_DATA_DIR);
    char path[PATH_MAX];
    char identity[PATH_MAX];
    char reply[REQUEST_LINE_SIZE];
    struct request_file *file = NULL;
    (void)snprintf(path, sizeof path, "%s/" ADMIN_RESET_FILE, directory);
    const int err = snprintf(identity, sizeof identity, "%s/IDENTITY", directory) > PATH_MAX - 16
                        ? -ENAMETOOLONG
                        : request_file_send(path, identity, request, &file);
    if (err != 0) {
        return explain_failure(directory, err);
    }
    bool has_reply = false;
    for (uint64_t ms = 0; !has_reply && ms < options_number(options, OPTION_TIMEOUT);
         ms += POLL_MS) {
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000L * 1000}, NULL);
        has_reply = request_file_receive(file, reply);
    }
    request_file_withdraw(file, path);
    if (!has_reply) {
        return tool_error(tool, EXIT_NO_ANSWER,
                          "no reply from the server of %s. It must be running this version of "
                          "kvapp, as the same user unless you are root, and its cluster needs a "
                          "leader. Check the server's log, then run this command again",
                          directory);
    }
    return strcmp(reply, ADMIN_RESET_DONE) == 0
               ? EXIT_DONE
               : tool_error(tool, EXIT_FAILED, "the cluster has refused the change: %s", reply);
}

/* Finds the members before anything changes. */
static int prepare_export(const struct options *options, const struct machine *machine,
                          struct recover_candidate *ret_server)
{
    if (options->file == NULL || options->file->key_line == 0) {
        return tool_error(tool, EXIT_USAGE,
                          "--export needs --config with the server's file from `kvapp init`; other "
                          "clusters only need the new password");
    }
    if (options_given(options, OPTION_SHARD) &&
        (machine == NULL || machine->contacts[0].count == 0)) {
        return tool_error(tool, EXIT_FAILED,
                          "with shards, --export needs a finished upgrade, and a machine that can "
                          "write to the directory of its file");
    }
    recover_candidate_read(ret_server, options_string(options, OPTION_DATA_DIR));
    return ret_server->has_membership
               ? EXIT_DONE
               : tool_error(tool, EXIT_FAILED, "the members cannot be read: %s",
                            ret_server->unusable[0] != '\0' ? ret_server->unusable
                                                            : "this server has not joined yet");
}

/* `options` are those of one server. `machine` may be NULL. */
static int reset(const struct options *options, const struct machine *machine)
{
    if (options->argument_count > 1) {
        return tool_error(tool, EXIT_USAGE, "specify at most one user: kvapp reset-admin [NAME]");
    }
    const struct slice name =
        options->argument_count == 0 ? slice_of_string("admin") : options->arguments[0];
    struct stat about;
    if (options->argument_count == 1 && memchr(name.data, '/', name.size) != NULL &&
        stat((const char *)name.data, &about) == 0) {
        return tool_error(tool, EXIT_USAGE,
                          "the argument is a user name; specify the directory with --data-dir");
    }
    char error[OPTIONS_ERROR_SIZE];
    char password[PASSWORD_SIZE];
    char hash[PASSWORD_HASH_SIZE + 1];
    struct administrator administrator;
    if (!find_password(options, password, error, sizeof error)) {
        return tool_error(tool, EXIT_USAGE, "%s", error);
    }
    password_hash(slice_of_string(password), hash);
    const char *problem = administrator_of(name, slice_of_string(hash), &administrator);
    if (problem != NULL) {
        return tool_error(tool, EXIT_USAGE, "%s", problem);
    }
    char request[REQUEST_LINE_SIZE];
    (void)snprintf(request, sizeof request, "%s:%s", administrator.name, hash);
    const bool exports = options_given(options, OPTION_EXPORT);
    struct recover_candidate server;
    int exit_status = exports ? prepare_export(options, machine, &server) : EXIT_DONE;
    exit_status = exit_status != EXIT_DONE ? exit_status : ask_server(options, request);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (exports) {
        return handover_export(options, machine, &server.membership, administrator.name, password);
    }
    const char *path = options_string(options, OPTION_NEW_PASSWORD_FILE);
    if (path != NULL) {
        (void)fprintf(stderr, "The user %s now has all permissions, and the password in %s.\n",
                      administrator.name, path);
        return EXIT_DONE;
    }
    (void)fprintf(stderr,
                  "The user %s now has all permissions. Its new password is on standard output.\n",
                  administrator.name);
    return puts(password) >= 0 && fflush(stdout) == 0
               ? EXIT_DONE
               : tool_error(tool, EXIT_FAILED, "cannot print the password: %s; run it again",
                            strerror(errno));
}

/* Only shard 0 changes users. Data members of other shards relay the request, but witnesses cannot.
 */
static unsigned choose_shard(const struct machine *machine)
{
    unsigned shard = 0;
    while (shard < SHARDS_MAX && (!machine_selects(machine, shard) ||
                                  (shard != 0 && machine->members[shard].placement.is_witness))) {
        shard++;
    }
    return shard;
}

int reset_admin_main(const struct options *options)
{
    struct machine *machine = machine_load(options);
    if (machine == NULL) {
        return reset(options, NULL);
    }
    const unsigned shard = choose_shard(machine);
    int exit_status = EXIT_FAILED;
    if (shard == SHARDS_MAX) {
        (void)tool_error(tool, EXIT_FAILED,
                         "this machine has only witnesses, or no member; run the command on a "
                         "machine with a data member");
    } else {
        struct options own;
        machine_member_options(machine, shard, &own);
        exit_status = reset(&own, machine);
        options_done(&own);
    }
    machine_free(machine);
    return exit_status;
}
