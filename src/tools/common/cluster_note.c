#include "tools/common/cluster_note.h"

#include "base/address_list.h"
#include "config/config_file.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

enum { DEFAULT_CLIENT_PORT = 9080 };

static const char default_address[] = "127.0.0.1:8080";

/* Binds the port instead of connecting, so a server sees nothing, and a frozen one causes no delay.
 * With SO_REUSEADDR, only a listening socket conflicts, and a server can start meanwhile. */
static bool default_address_is_in_use(void)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(DEFAULT_CLIENT_PORT),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int yes = 1;
    const int probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe < 0) {
        return false;
    }
    const bool is_in_use = setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
                           bind(probe, (const struct sockaddr *)&address, sizeof address) != 0 &&
                           errno == EADDRINUSE;
    (void)close(probe);
    return is_in_use;
}

static bool lists_default_address(const char *cluster)
{
    char error[OPTIONS_ERROR_SIZE];
    struct address_list members;
    for (size_t shard = 0; shard < address_list_count_shards(cluster); shard++) {
        if (address_list_parse_shard(cluster, shard, &members, error, sizeof error) == 0 &&
            (address_list_find_address(&members, default_address) != NULL ||
             address_list_find_address(&members, "localhost:8080") != NULL)) {
            return true;
        }
    }
    return false;
}

bool cluster_is_implicit(const struct options *options)
{
    return !options_given(options, OPTION_CONFIG) &&
           options->values[OPTION_CLUSTER].source == OPTION_FROM_FILE &&
           strcmp(strrchr(options->file->path, '/') + 1, OPTIONS_ADMIN_FILE) == 0;
}

void cluster_note_print(const struct options *options)
{
    if (!cluster_is_implicit(options)) {
        return;
    }
    const char *cluster = options_string(options, OPTION_CLUSTER);
    if (!lists_default_address(cluster) && default_address_is_in_use()) {
        (void)fprintf(stderr,
                      "Note: using the cluster %s from %s; for the server on this machine, add "
                      "--cluster %s\n",
                      cluster, options->file->path, default_address);
    } else if (isatty(STDERR_FILENO)) {
        (void)fprintf(stderr, "Note: using the cluster %s from %s\n", cluster, options->file->path);
    }
}
