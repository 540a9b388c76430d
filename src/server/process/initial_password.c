#include "server/process/initial_password.h"

#include "base/fixed_text.h"
#include "config/program/founding_record.h"
#include "server/options.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <unistd.h>

static bool is_needed(const struct options *options, const struct kvapp_node_options *node_options)
{
    return options_given(options, OPTION_INITIAL_PASSWORD_FILE) && node_options->protected_mode &&
           !options_given(options, OPTION_REQUIREPASS) &&
           !options_given(options, OPTION_REQUIREPASS_FILE) &&
           !options_given(options, OPTION_INITIAL_ADMIN);
}

static bool is_first_of_new_cluster(const struct kvapp_node_options *node_options)
{
    struct node_config config;
    char error[OPTIONS_ERROR_SIZE];
    return node_config_init(node_options, &config, error, sizeof error) == 0 &&
           config.join[0] == '\0' && config.members.at[0].id == config.id &&
           node_options->shard == 0 && !founding_record_finds_data(node_options->data_dir);
}

/* Returns 0 or an errno. A crash leaves either no file or the whole password. */
static int generate(const char *path)
{
    uint64_t bits[2];
    char temporary[PATH_MAX];
    if (RAND_bytes((uint8_t *)bits, sizeof bits) != 1) {
        return EIO;
    }
    (void)snprintf(temporary, sizeof temporary, "%s.new", path);
    const int file = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0) {
        return errno;
    }
    const bool is_written = dprintf(file, "%016" PRIx64 "%016" PRIx64 "\n", bits[0], bits[1]) > 0 &&
                            fsync(file) == 0 && rename(temporary, path) == 0;
    const int error = is_written ? 0 : errno;
    (void)close(file);
    return error;
}

bool initial_password_fill(const struct options *options, struct initial_password *room,
                           struct kvapp_node_options *node_options, char *error, size_t error_size)
{
    const char *name = option_table[OPTION_INITIAL_PASSWORD_FILE].name;
    const char *path = options_string(options, OPTION_INITIAL_PASSWORD_FILE);
    room->notice[0] = '\0';
    if (!is_needed(options, node_options)) {
        return true;
    }
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        if (!is_first_of_new_cluster(node_options)) {
            return true;
        }
        const int failure = generate(path);
        if (failure != 0) {
            return EXPLAINED(false, error, error_size,
                             "--%s: cannot create %.300s: %s; make its directory writable, or set "
                             "a password with --requirepass-file",
                             name, path, strerror(failure));
        }
        (void)snprintf(room->notice, sizeof room->notice,
                       "generated a password for the default user of a new cluster, in %.300s. In "
                       "a container, `kvapp config password` prints it",
                       path);
    }
    if (!password_read_file(name, path, room->password, error, error_size)) {
        return false;
    }
    node_options->initial_password = room->password;
    return true;
}

const char *initial_password_generated_path(const struct options *options)
{
    const char *path = options_string(options, OPTION_INITIAL_PASSWORD_FILE);
    const char *directory = options_string(options, OPTION_DATA_DIR);
    const size_t size = strlen(directory);
    const bool is_inside = path != NULL && strncmp(path, directory, size) == 0 && path[size] == '/';
    return is_inside && !options_given(options, OPTION_JOIN) &&
                   !founding_record_finds_data(directory)
               ? path
               : NULL;
}
