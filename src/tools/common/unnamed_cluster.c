#include "tools/common/unnamed_cluster.h"

#include "base/address_list.h"
#include "base/fixed_text.h"
#include "config/config_file.h"
#include "tools/common/terminal.h"

#include <errno.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

static const char default_address[] = "127.0.0.1:8080";

/* Whether a server on this machine listens on the default client port at this host. Binds the port
 * instead of connecting, so a server sees nothing, and a frozen one causes no delay. With
 * SO_REUSEADDR, only a listening socket conflicts, and a server can start meanwhile. */
static bool is_served_here(const char *host)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, "9080", &hints, &found) != 0) {
        return false;
    }
    const int yes = 1;
    const int probe = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool is_in_use =
        probe >= 0 && setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
        bind(probe, found->ai_addr, found->ai_addrlen) != 0 && errno == EADDRINUSE;
    if (probe >= 0) {
        (void)close(probe);
    }
    freeaddrinfo(found);
    return is_in_use;
}

static bool has_member_here(const char *cluster)
{
    char host[ADDRESS_SIZE_MAX];
    struct address_walk walk = {.text = cluster};
    for (const char *address; (address = address_walk_next(&walk)) != NULL;) {
        address_host(address, host);
        if (is_served_here(host)) {
            return true;
        }
    }
    return false;
}

static bool lists(const char *cluster, const char *wanted)
{
    struct address_walk walk = {.text = cluster};
    for (const char *address; (address = address_walk_next(&walk)) != NULL;) {
        if (strcmp(address, wanted) == 0) {
            return true;
        }
    }
    return false;
}

static bool lists_default_address(const char *cluster)
{
    return lists(cluster, default_address) || lists(cluster, "localhost:8080") ||
           lists(cluster, "0.0.0.0:8080") || lists(cluster, "[::]:8080");
}

/* Returns the servers that a client takes from the file. */
static const char *cluster_of_file(const struct config_file *file)
{
    static const enum option_id ids[] = {OPTION_CLUSTER, OPTION_BIND, OPTION_LISTEN};
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        if (file->settings[ids[i]].line != 0) {
            return (const char *)file->settings[ids[i]].text.data;
        }
    }
    return default_address;
}

static bool uses_default_file(const struct options *options)
{
    return options->file != NULL && !options_given(options, OPTION_CONFIG) &&
           options->values[OPTION_CLUSTER].source <= OPTION_FROM_FILE;
}

static bool uses_admin_file(const struct options *options)
{
    return uses_default_file(options) &&
           strcmp(strrchr(options->file->path, '/') + 1, OPTIONS_ADMIN_FILE) == 0;
}

/* Whether the server on the default address belongs to another cluster. A server that also has an
 * arbitrary loopback address listens on all addresses, so it may be a member. */
static bool has_other_local_cluster(const struct options *options)
{
    const char *cluster = cluster_of_file(options->file);
    return !lists_default_address(cluster) && is_served_here("127.0.0.1") &&
           !(is_served_here("127.255.255.254") && has_member_here(cluster));
}

/* Whether a variable, which is easily forgotten, leads away from the cluster of a typed file. */
static bool is_diverted(const struct options *options)
{
    if (!options_typed(options, OPTION_CONFIG) || options->file == NULL ||
        options->file->settings[OPTION_CLUSTER].line == 0 ||
        options->values[OPTION_CLUSTER].source != OPTION_FROM_ENVIRONMENT) {
        return false;
    }
    char error[OPTIONS_ERROR_SIZE];
    struct address_list wanted;
    if (address_list_parse_shard(options_string(options, OPTION_CLUSTER), 0, &wanted, error,
                                 sizeof error) != 0) {
        return false;
    }
    for (size_t i = 0; i < wanted.count; i++) {
        if (lists(cluster_of_file(options->file), wanted.at[i].address)) {
            return false;
        }
    }
    return true;
}

bool unnamed_cluster_is_at_risk(const struct options *options, enum harm harm)
{
    if (harm == HARM_NONE || !uses_default_file(options)) {
        return harm != HARM_NONE && is_diverted(options);
    }
    if (harm == HARM_CHANGES) {
        return has_other_local_cluster(options);
    }
    return uses_admin_file(options) || !lists_default_address(cluster_of_file(options->file));
}

bool unnamed_cluster_confirm(const struct options *options, enum harm harm, const char *command,
                             char *error, size_t error_size)
{
    if (!unnamed_cluster_is_at_risk(options, harm)) {
        return true;
    }
    const bool is_default = uses_default_file(options);
    const char *path = options->file->path;
    const char *cluster =
        is_default ? cluster_of_file(options->file) : options_string(options, OPTION_CLUSTER);
    if (question_is_possible()) {
        return question_ask("Run %s on the cluster %s?", command, cluster) ||
               EXPLAINED(false, error, error_size, "not confirmed, so nothing was changed");
    }
    if (!is_default) {
        return EXPLAINED(false, error, error_size,
                         "%s was not run, because KVAPP_CLUSTER (%.300s) overrides the cluster in "
                         "%.300s: remove the variable, or add --cluster",
                         command, cluster, path);
    }
    return EXPLAINED(
        false, error, error_size,
        "%s was not run, because no option names the cluster, and there is no terminal "
        "to confirm it. For %.300s, add --config %.300s; for a local server, add "
        "--cluster %s",
        command, cluster, path, default_address);
}

void unnamed_cluster_print_note(const struct options *options)
{
    if (!uses_admin_file(options)) {
        return;
    }
    const char *cluster = cluster_of_file(options->file);
    if (has_other_local_cluster(options)) {
        (void)fprintf(stderr,
                      "Note: using the cluster %s from %s; for the server on this machine, add "
                      "--cluster %s\n",
                      cluster, options->file->path, default_address);
    } else if (isatty(STDERR_FILENO)) {
        (void)fprintf(stderr, "Note: using the cluster %s from %s\n", cluster, options->file->path);
    }
}
