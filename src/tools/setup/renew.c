#include "tools/setup/renew.h"

#include "base/escape.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/connection/shard_discovery.h"
#include "tools/setup/host_list.h"
#include "tools/setup/instructions.h"
#include "tools/shell/status/info.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { DAY_S = 24 * 60 * 60 };

/* ---- certificates ---- */

struct printer {
    const struct signer *signer;
    size_t count;
};

static void on_renewed(void *context, const struct certificate_pair *pair, const char *subject)
{
    struct printer *printer = context;
    if (pair == NULL) {
        (void)fflush(stdout);
        (void)tool_error("cert", EXIT_FAILED, "not renewed: %s", printer->signer->directory.error);
        return;
    }
    struct buf shown = {0};
    escape_text(slice_of_string(subject), &shown);
    (void)printf("%-34s  renewed  %.*s, valid until %s\n", pair->certificate, (int)shown.size,
                 (const char *)shown.data, pair->end);
    buf_done(&shown);
    printer->count++;
}

struct renewed renew_certificates(struct signer *signer, bool adds_names)
{
    struct printer printer = {.signer = signer};
    const size_t error_count = signer_renew_all(signer, adds_names, on_renewed, &printer);
    return (struct renewed){.count = printer.count, .error_count = error_count};
}

void renew_print_copy_step(void)
{
    (void)printf("\nCopy each renewed certificate over the old one, on its server or client. The "
                 "keys are\nunchanged. Servers switch within seconds, and need no restart.\n");
}

void renew_print_nothing(void)
{
    (void)printf("\nNothing to do: no certificate expires within %d days.\n",
                 CERTIFICATE_RENEW_DAYS);
}

static bool has_authority(const char *directory)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/ca.pem", directory) < (int)sizeof path &&
           access(path, F_OK) == 0;
}

static int drop_old_authorities(struct signer *signer, const struct options *options)
{
    if (!options_given(options, OPTION_DROP_OLD_CA)) {
        return 0;
    }
    const int err = certificate_directory_trust(&signer->directory, slice_of(NULL, 0));
    if (err == 0) {
        (void)printf("%-34s  updated  has only the new CA\n", signer->authority.certificate);
    }
    return err;
}

static int renew_plain(const struct options *options, const char *path)
{
    if (!has_authority(path)) {
        return tool_error("cert", EXIT_FAILED,
                          "there is nothing to renew, because %s has no CA; run this where the "
                          "CA's key is, and specify its directory with --dir",
                          path);
    }
    struct signer signer;
    enum exit_status exit_status = EXIT_USAGE;
    if (signer_init(&signer, (uint32_t)options_number(options, OPTION_DAYS),
                    options_string(options, OPTION_NAMES)) == 0) {
        exit_status = signer_open(&signer, path) == 0 && drop_old_authorities(&signer, options) == 0
                          ? EXIT_DONE
                          : EXIT_FAILED;
    }
    if (exit_status != EXIT_DONE) {
        (void)tool_error("cert", exit_status, "%s", signer.directory.error);
    } else {
        const struct renewed renewed = renew_certificates(&signer, true);
        if (renewed.count > 0) {
            renew_print_copy_step();
        } else if (renewed.error_count == 0) {
            renew_print_nothing();
        }
        exit_status = renewed.error_count == 0 ? EXIT_DONE : EXIT_FAILED;
    }
    signer_done(&signer);
    return (int)exit_status;
}

/* ---- the files of `kvapp init` ---- */

struct renewal {
    struct cluster_directory directory;
    struct kvapp_client *client; /* of the present shard; NULL: no server replies */
    struct instructions remaining;
    struct kvapp_peers peers; /* zeroed if the cluster has not replied */
    size_t error_count;
    bool has_new_admin;
};

/* Updates a file's certificates. Returns false after printing an error. */
static bool refresh(struct renewal *renewal, const char *path, bool *ret_has_changed)
{
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    const char *failure =
        config_file_read_first(path, error, sizeof error, &file) > 0 ? error : NULL;
    *ret_has_changed = false;
    if (failure == NULL &&
        cluster_directory_refresh(&renewal->directory, file, ret_has_changed) != 0) {
        failure = cluster_directory_error(&renewal->directory);
    }
    config_file_free(file);
    if (failure != NULL) {
        (void)fflush(stdout);
        (void)tool_error("cert", EXIT_FAILED, "not updated: %s", failure);
        renewal->error_count++;
    } else if (*ret_has_changed) {
        (void)printf("%-34s  updated\n", path);
    }
    return failure == NULL;
}

/* Begins a sentence about a member. */
static void print_member(const struct renewal *renewal, const struct listed_member *member)
{
    (void)printf("Node %" PRIu64, member->id);
    if (renewal->directory.has_shard) {
        (void)printf(" of shard %u", renewal->directory.shard);
    }
}

enum served { SERVED_UNKNOWN, SERVED_OLD, SERVED_VALID };

/* Asks a running server whether its certificate expires soon. */
static enum served ask_server(const struct renewal *renewal, const struct listed_member *member)
{
    static const char field[] = "certificate_remaining_seconds";
    struct redis_link *link = redis_link_new(renewal->client, member->address, 0);
    struct kvapp_reply info;
    const bool is_known = info_ask(link, "everything", &info) && info_text(&info, field).size > 0;
    const uint64_t days = is_known ? info_number(&info, field) / DAY_S : UINT64_MAX;
    redis_link_free(link);
    if (!is_known) {
        print_member(renewal, member);
        (void)printf(" does not say which certificate it uses.\n");
    } else if (days < CERTIFICATE_RENEW_DAYS) {
        print_member(renewal, member);
        (void)printf(" still uses a certificate that expires in %" PRIu64 " days.\n", days);
    }
    return !is_known ? SERVED_UNKNOWN : days < CERTIFICATE_RENEW_DAYS ? SERVED_OLD : SERVED_VALID;
}

/* Installing a certificate twice does no harm, so a server that does not reply is listed too. */
static void renew_member(struct renewal *renewal, const struct listed_member *member,
                         bool is_witness)
{
    if (is_witness) {
        print_member(renewal, member);
        (void)printf(" is a witness, so its certificate cannot be checked.\n");
    }
    const enum served served =
        renewal->client == NULL || is_witness ? SERVED_UNKNOWN : ask_server(renewal, member);
    struct listed_member named = *member;
    named.id = cluster_directory_find_server(&renewal->directory, member);
    if (named.id == 0) {
        print_member(renewal, member);
        (void)printf(" has no file in %s: renew its certificate where it was issued.\n",
                     renewal->directory.path);
        renewal->error_count += served == SERVED_OLD;
        return;
    }
    char path[CLUSTER_FILE_SIZE];
    (void)cluster_directory_server_path(&renewal->directory, named.id, path);
    bool has_changed = false;
    if (refresh(renewal, path, &has_changed) && (has_changed || served != SERVED_VALID)) {
        server_list_add(&renewal->remaining.servers, &named);
    }
}

static const char *no_environment(void *context, const char *name)
{
    (void)context;
    (void)name;
    return NULL;
}

/* Finds the members. Those in the administrator's file may be outdated, so it asks the cluster. */
static void find_members(struct renewal *renewal, const struct cli_connection *connection,
                         struct address_list *ret_members)
{
    char error[OPTIONS_ERROR_SIZE];
    char subject[32] = "The cluster";
    struct kvapp_client_options options = connection->options;
    options.no_session = true;
    options.has_shard = renewal->directory.has_shard;
    options.shard = renewal->directory.shard;
    if (options.has_shard) {
        (void)snprintf(subject, sizeof subject, "Shard %u", options.shard);
    }
    if (address_list_parse_shard(options.cluster, options.shard, ret_members, error,
                                 sizeof error) != 0) {
        ret_members->count = 0;
    }
    if (kvapp_client_new(&options, &renewal->client) != 0) {
        (void)printf("%s cannot be checked: %s\n", subject, connection->reason);
        return;
    }
    if (kvapp_members(renewal->client, &renewal->peers) != 0) {
        (void)printf("%s cannot be checked: %s\n", subject, kvapp_client_error(renewal->client));
        kvapp_client_free(renewal->client);
        renewal->client = NULL;
        return;
    }
    host_list_of_peers(&renewal->peers, ret_members);
}

/* A cluster without shards counts as one. */
static void renew_shard(struct renewal *renewal, const struct cli_connection *connection)
{
    struct address_list members = {0};
    renewal->peers = (struct kvapp_peers){0};
    find_members(renewal, connection, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct kvapp_peer *peer = host_list_find_peer(&renewal->peers, members.at[i].id);
        renew_member(renewal, &members.at[i], peer != NULL && peer->witness);
    }
    renewal->remaining.share_machines = renewal->remaining.share_machines ||
                                        instructions_find_shared_machine(members.at, members.count);
    kvapp_client_free(renewal->client);
    renewal->client = NULL;
}

/* The administrator's file may lack the shards that splits have created. */
static void complete_lists(const struct cli_connection *connection, struct buf *lists)
{
    struct kvapp_client *client = NULL;
    const bool is_sharded = kvapp_client_new(&connection->options, &client) == 0 &&
                            shard_discover(client).presence == SHARDS_PRESENT;
    host_list_write_all_shards(connection->options.cluster,
                               is_sharded ? shard_known_directory(client) : NULL, lists);
    kvapp_client_free(client);
}

static void renew_members(struct renewal *renewal, const char *admin_path)
{
    const struct slice words[] = {slice_of_string("client"), slice_of_string("--config"),
                                  slice_of_string(admin_path)};
    char error[OPTIONS_ERROR_SIZE];
    struct options options;
    struct cli_connection connection;
    if (options_parse(words, 3, no_environment, NULL, &options, error, sizeof error) != 0) {
        renewal->error_count += tool_error("cert", EXIT_FAILED, "%s", error) != 0;
        return;
    }
    if (cli_connection_init(&connection, &options)) {
        struct buf lists = {0};
        complete_lists(&connection, &lists);
        connection.options.cluster = (const char *)lists.data;
        const size_t count = address_list_count_shards(connection.options.cluster);
        renewal->directory.has_shard = count > 1;
        for (unsigned shard = 0; shard < count; shard++) {
            renewal->directory.shard = shard;
            renew_shard(renewal, &connection);
        }
        buf_done(&lists);
    } else {
        renewal->error_count += tool_error("cert", EXIT_FAILED, "%s", connection.reason) != 0;
    }
    options_done(&options);
}

static int renew_cluster(struct renewal *renewal, const struct options *options, const char *path)
{
    struct cluster_directory *directory = &renewal->directory;
    if (cluster_directory_init(directory, path, (uint32_t)options_number(options, OPTION_DAYS),
                               options_string(options, OPTION_NAMES)) != 0) {
        return tool_error("cert", EXIT_USAGE, "%s", cluster_directory_error(directory));
    }
    char admin_path[CLUSTER_FILE_SIZE];
    cluster_directory_admin_path(directory, admin_path);
    if (access(admin_path, F_OK) != 0) {
        return tool_error("cert", EXIT_FAILED,
                          "%s is missing. Restore it, or write a new one with the lines cluster, "
                          "tls-ca, user and password; `kvapp reset-admin` replaces a lost password",
                          admin_path);
    }
    if (cluster_directory_open(directory) != 0 ||
        drop_old_authorities(&directory->signer, options) != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", cluster_directory_error(directory));
    }
    const struct renewed renewed = renew_certificates(&directory->signer, true);
    renewal->remaining = (struct instructions){.out = stdout, .directory = directory};
    if (refresh(renewal, admin_path, &renewal->has_new_admin)) {
        renew_members(renewal, admin_path);
    }
    if (renewal->remaining.servers.count > 0) {
        instructions_print_update(&renewal->remaining);
    }
    if (renewed.count > 0 || renewal->has_new_admin) {
        (void)printf("\nAlso update the copies of %s and of renewed client certificates, if there "
                     "are any.\n",
                     OPTIONS_ADMIN_FILE);
    } else if (renewal->remaining.servers.count + renewal->error_count + renewed.error_count == 0) {
        renew_print_nothing();
    }
    return renewal->error_count + renewed.error_count == 0 ? EXIT_DONE : EXIT_FAILED;
}

/* Finds the directory of `kvapp init` that the user means. Returns false if it is a plain directory
 * of certificates. */
static bool find_cluster(const struct options *options, char ret_path[CLUSTER_PATH_SIZE])
{
    const char *path = options_string(options, OPTION_DIR);
    const char *config = getenv(option_table[OPTION_CONFIG].environment);
    /* If KVAPP_CONFIG selects another cluster, the default directory must stay untouched. */
    if (!options_given(options, OPTION_DIR) && config != NULL && config[0] != '\0') {
        if (cluster_directory_find(config, ret_path)) {
            return true;
        }
    } else if (!options_given(options, OPTION_DIR) && !has_authority(path) &&
               cluster_directory_find_default(ret_path)) {
        return true;
    }
    (void)snprintf(ret_path, CLUSTER_PATH_SIZE, "%s", path);
    if (cluster_directory_exists(path)) {
        return true;
    }
    char resolved[PATH_MAX];
    return realpath(path, resolved) != NULL &&
           strcmp(strrchr(resolved, '/') + 1, CLUSTER_CERTIFICATES) == 0 &&
           cluster_directory_find(resolved, ret_path);
}

int renew_main(const struct options *options)
{
    if (options->argument_count > 0 || options_typed(options, OPTION_CLUSTER)) {
        return tool_error("cert", EXIT_USAGE,
                          "--renew covers all certificates; omit --cluster and --user");
    }
    char path[CLUSTER_PATH_SIZE];
    if (!find_cluster(options, path)) {
        return renew_plain(options, options_string(options, OPTION_DIR));
    }
    struct renewal renewal = {0};
    const int exit_status = renew_cluster(&renewal, options, path);
    cluster_directory_done(&renewal.directory);
    return exit_status;
}
