/* The subcommand `kvapp join`, which installs a machine's file. */
#include "tools/subcommands.h"

#include "config/config_file.h"
#include "config/program/config_save.h"
#include "config/program/founding_record.h"
#include "tools/cert/pem_keys.h"
#include "tools/common/exit_status.h"
#include "tools/common/terminal.h"
#include "tools/machine/machine.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <unistd.h>

#define SERVICE_FILE "/etc/kvapp/kvapp.conf"

static void on_mistake(void *subcommand, size_t line, const char *sentence)
{
    (void)tool_error(subcommand, EXIT_USAGE, "standard input, line %zu: %s", line, sentence);
}

struct config_file *machine_read_input(const char *subcommand, const char *example)
{
    struct buf bytes = {0};
    struct config_file *file = NULL;
    if (!isatty(STDIN_FILENO)) {
        const size_t size = CONFIG_FILE_SIZE_MAX + 1;
        bytes.size = fread(buf_reserve(&bytes, size), 1, size, stdin);
    }
    const size_t mistakes = config_file_parse("standard input", buf_slice(&bytes), on_mistake,
                                              (void *)(uintptr_t)subcommand, &file);
    buf_done(&bytes);
    if (mistakes == 0 && file->certificate_line != 0 && file->key_line != 0) {
        return file;
    }
    if (mistakes == 0) {
        (void)tool_error(subcommand, EXIT_USAGE,
                         "standard input needs a file with certificates and a key, as in `%s`",
                         example);
    }
    config_file_free(file);
    return NULL;
}

static bool is_packaged(void)
{
    char path[PATH_MAX] = "";
    return geteuid() == 0 && readlink("/proc/self/exe", path, sizeof path - 1) > 0 &&
           strcmp(path, "/usr/bin/kvapp") == 0 && getpwnam("kvapp") != NULL;
}

static bool has_contents(const char *path, struct slice wanted)
{
    struct buf text = {0};
    const bool is_same = pem_read_file(path, &text) && slice_equal(buf_slice(&text), wanted);
    buf_done(&text);
    return is_same;
}

/* The package installs a sample, which may go as long as no server has run with it. */
static void delete_sample(void)
{
    struct buf sample = {0};
    if (pem_read_file("/usr/share/kvapp/kvapp.conf", &sample) &&
        has_contents(SERVICE_FILE, buf_slice(&sample)) &&
        !founding_record_finds_data("/var/lib/kvapp")) {
        (void)unlink(SERVICE_FILE);
    }
    buf_done(&sample);
}

/* The link fails if the file exists, and shows the new one only when it is complete. */
static int install(const char *path, struct slice text, const struct passwd *owner)
{
    char error[OPTIONS_ERROR_SIZE];
    char temporary[PATH_MAX];
    (void)snprintf(temporary, sizeof temporary, "%s.joining", path);
    (void)unlink(temporary);
    if (config_save_text(temporary, text, error, sizeof error) != 0) {
        return tool_error("join", EXIT_FAILED, "%s", error);
    }
    const int number = (owner == NULL || lchown(temporary, owner->pw_uid, owner->pw_gid) == 0) &&
                               link(temporary, path) == 0
                           ? 0
                           : errno;
    (void)unlink(temporary);
    if (number == EEXIST && !has_contents(path, text)) {
        return tool_error("join", EXIT_FAILED,
                          "%s exists, so nothing was changed. An enrolled machine needs no other "
                          "file: start kvapp, and it runs what the cluster assigns. To enroll it "
                          "anew, stop kvapp, and move that file and the data away",
                          path);
    }
    return number == 0 || number == EEXIST
               ? EXIT_DONE
               : tool_error("join", EXIT_FAILED, "%s cannot be created: %s", path,
                            strerror(number));
}

static int start_service(void)
{
    (void)printf("Installed " SERVICE_FILE ". Starting the service kvapp.\n");
    (void)fflush(stdout);
    (void)execlp("systemctl", "systemctl", "enable", "--now", "kvapp", (char *)NULL);
    return tool_error("join", EXIT_FAILED, "systemctl cannot be run: %s", strerror(errno));
}

int join_main(const struct options *options)
{
    if (options->argument_count > 1) {
        return tool_error("join", EXIT_USAGE, "specify at most one path: kvapp join [PATH] < FILE");
    }
    struct config_file *file = machine_read_input("join", "kvapp join < server-4.conf");
    if (file == NULL || file->is_for_client) {
        const bool is_reported = file == NULL;
        config_file_free(file);
        return is_reported ? EXIT_USAGE
                           : tool_error("join", EXIT_USAGE,
                                        "that is a client's file; use the machine's own one");
    }
    const bool is_service = options->argument_count == 0 && is_packaged();
    const char *path = options->argument_count > 0 ? (const char *)options->arguments[0].data
                       : is_service                ? SERVICE_FILE
                                                   : "kvapp.conf";
    if (is_service) {
        delete_sample();
    }
    const int exit_status =
        install(path, buf_slice(&file->text), is_service ? getpwnam("kvapp") : NULL);
    const bool needs_restore = file->settings[OPTION_RESTORE_ONTO].line != 0;
    config_file_free(file);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (is_service && needs_restore) {
        (void)printf("Installed " SERVICE_FILE ". Restore the backup, and start the service:\n\n"
                     "    install -d -o kvapp -g kvapp -m 750 /var/lib/kvapp\n"
                     "    kvapp restore BACKUP --config " SERVICE_FILE "\n"
                     "    systemctl enable --now kvapp\n");
        return EXIT_DONE;
    }
    if (is_service) {
        return start_service();
    }
    (void)printf("Installed %s. %s --config", path,
                 needs_restore ? "Restore the backup before you start kvapp:\n\n"
                                 "    kvapp restore BACKUP"
                               : "Start kvapp with:\n\n    kvapp server");
    shell_quote_print(stdout, path);
    (void)putchar('\n');
    return EXIT_DONE;
}
