#include "tools/setup/renew.h"

#include "base/escape.h"
#include "base/feature_level.h"
#include "base/fixed_text.h"
#include "config/program/clock.h"
#include "tools/cert/pem_keys.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/setup/revoked_file.h"
#include "tools/shell/machines.h"
#include "tools/shell/trust_calls.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    POLL_MS = 100,
    INSTALL_MS = 5000, /* for the machines to report their new certificates */
    RELOAD_MS = 4500,  /* A server reads them after two checks, which are two seconds apart. */
};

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
    struct kvapp_client *client;
    struct buf authorities; /* those of ca.pem */
    struct revoked_file revoked;
    struct buf description;
    size_t change_count;              /* in the cluster */
    bool has_machines;                /* The cluster describes some. */
    char silence[OPTIONS_ERROR_SIZE]; /* why it has not replied, or "" */
    size_t error_count;
    bool has_new_admin;
};

/* Updates the certificates in a file. Returns false after printing an error. */
static bool refresh(struct renewal *renewal, const char *path)
{
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    const char *failure =
        config_file_read_first(path, error, sizeof error, &file) > 0 ? error : NULL;
    bool has_changed = false;
    if (failure == NULL &&
        cluster_directory_refresh(&renewal->directory, file, &has_changed) != 0) {
        failure = cluster_directory_error(&renewal->directory);
    }
    renewal->has_new_admin |= has_changed && file->is_for_client;
    config_file_free(file);
    if (failure != NULL) {
        (void)fflush(stdout);
        (void)tool_error("cert", EXIT_FAILED, "not updated: %s", failure);
        renewal->error_count++;
    } else if (has_changed) {
        (void)printf("%-34s  updated\n", path);
    }
    return failure == NULL;
}

/* Returns whether the request has succeeded. A shard that is down gets the change later. */
static bool note_change(struct renewal *renewal, int status)
{
    const bool is_done = status == 0 || status == KV_ERR_OUTCOME_UNKNOWN;
    renewal->change_count += is_done;
    if (!is_done) {
        (void)fflush(stdout);
        renewal->error_count +=
            tool_error("cert", EXIT_FAILED, "%s", kvapp_client_error(renewal->client)) != 0;
    }
    return is_done;
}

/* Whoever has a machine's key can report any certificate, such as a client's. */
static bool has_valid_key(const struct renewal *renewal, const struct machine_record *record)
{
    struct io_tls_identity identity;
    const struct slice key = machine_record_key(record);
    return pem_find_identity(record->certificate, &identity) &&
           slice_equal(key_hash_slice(&identity.key), key) &&
           !key_set_has(buf_slice(&renewal->revoked.keys), key);
}

/* A machine without a recorded certificate has one from the operator's own CA. */
static void renew_machine(struct renewal *renewal, const struct machine_record *record)
{
    char host[ADDRESS_SIZE_MAX];
    struct buf renewed = {0};
    struct signer *signer = &renewal->directory.signer;
    X509 *old = pem_find_signed(record->certificate, buf_slice(&renewal->authorities),
                                buf_slice(&renewal->revoked.keys));
    address_host(record->name, host);
    if (old == NULL && record->certificate.size > 0) {
        (void)printf("%-34s  kept     is from a CA that is revoked, or not in ca.pem\n",
                     record->name);
    } else if (old != NULL && !has_valid_key(renewal, record)) {
        (void)printf("%-34s  kept     has a key that is revoked, or not the machine's\n",
                     record->name);
    } else if (old != NULL && signer_renew_machine(signer, host, old, &renewed) != 0) {
        renewal->error_count += tool_error("cert", EXIT_FAILED, "%s", signer->directory.error) != 0;
    } else if (renewed.size > 0 &&
               note_change(renewal,
                           machines_record(renewal->client, record->name, buf_slice(&renewed)))) {
        (void)printf("%-34s  renewed  the machine's certificate\n", record->name);
    }
    X509_free(old);
    buf_done(&renewed);
}

/* Appends the machines that lack their certificate or the CAs, and returns their number. */
static size_t list_lagging(const struct renewal *renewal, struct buf *names)
{
    const struct slice description = buf_slice(&renewal->description);
    struct machine_record record;
    size_t count = 0;
    buf_clear(names);
    for (struct reader items = reader_of(description); description_next_machine(&items, &record);) {
        if (machine_is_behind(description, &record)) {
            buf_print(names, "%s%s", count++ == 0 ? "" : ", ", record.name);
        }
    }
    return count;
}

/* The next step of a rotation is safe once the servers have noticed their new files. */
static void await_machines(struct renewal *renewal, const char *result)
{
    struct buf names = {0};
    const uint64_t until_ns = clock_now_ns() + INSTALL_MS * 1000000ULL;
    (void)fflush(stdout);
    while (machines_read(renewal->client, &renewal->description) == 0 &&
           list_lagging(renewal, &names) > 0 && clock_now_ns() < until_ns) {
        (void)kvapp_client_run(renewal->client, POLL_MS);
    }
    (void)usleep(RELOAD_MS * 1000);
    (void)printf("The machines %s.\n", result);
    if (names.size > 0) {
        (void)printf("These have not replied, and catch up when they are back: %.*s\n",
                     SLICE_ARGS(buf_slice(&names)));
    }
    buf_done(&names);
}

static bool has_several(struct slice authorities)
{
    struct buf keys = {0};
    pem_add_keys(authorities, PEM_AUTHORITIES, &keys);
    const bool has_more = keys.size > KEY_HASH_SIZE;
    buf_done(&keys);
    return has_more;
}

/* A running server takes a certificate only from a CA that it and its peers trust. */
static void send_authorities(struct renewal *renewal)
{
    const struct slice authorities = buf_slice(&renewal->authorities);
    const struct slice recorded =
        description_authorities(buf_slice(&renewal->description)).certificates;
    const bool is_first = recorded.size == 0 && !has_several(authorities);
    if (!is_first && !slice_equal(recorded, authorities) &&
        note_change(renewal, machines_change(renewal->client, "authorities", authorities))) {
        await_machines(renewal, "trust the CAs in ca.pem");
    }
}

static void send_certificates(struct renewal *renewal)
{
    static const struct kvapp_word words[] = {{"kv.trusted", sizeof "kv.trusted" - 1}, {"", 0}};
    struct kvapp_reply reply;
    if (kvapp_call(renewal->client, words, 2, &reply) != 0) {
        renewal->error_count +=
            tool_error("cert", EXIT_FAILED, "%s", kvapp_client_error(renewal->client)) != 0;
        return;
    }
    /* Another administrator may have revoked keys. */
    trust_calls_take_keys(&reply, NULL, &renewal->revoked.keys, NULL);
    struct machine_record record;
    const size_t before = renewal->change_count;
    for (struct reader items = reader_of(buf_slice(&renewal->description));
         renewal->error_count == 0 && description_next_machine(&items, &record);) {
        renew_machine(renewal, &record);
    }
    if (renewal->change_count > before) {
        await_machines(renewal, "use their new certificates");
    }
}

enum step { STEP_TRY_AUTHORITIES, STEP_ALL };

static void update_cluster(struct renewal *renewal, const char *admin_path, enum step step)
{
    const struct slice words[] = {slice_of_string("client"), slice_of_string("--config"),
                                  slice_of_string(admin_path)};
    char error[OPTIONS_ERROR_SIZE];
    struct options options;
    struct cli_connection connection;
    if (options_parse(words, 3, NULL, NULL, &options, error, sizeof error) != 0) {
        renewal->error_count += tool_error("cert", EXIT_FAILED, "%s", error) != 0;
        return;
    }
    const bool has_client = cli_connection_init(&connection, &options) &&
                            kvapp_client_new(&connection.options, &renewal->client) == 0;
    struct kvapp_levels levels;
    struct machine_record record;
    const bool has_replied = has_client && kvapp_upgrade(renewal->client, false, &levels) == 0 &&
                             (levels.used < LEVEL_MACHINES ||
                              machines_read(renewal->client, &renewal->description) == 0);
    struct reader items = reader_of(buf_slice(&renewal->description));
    renewal->has_machines = has_replied && description_next_machine(&items, &record);
    if (renewal->has_machines) {
        send_authorities(renewal);
        if (step == STEP_ALL) {
            send_certificates(renewal);
        }
    } else if (!has_replied && step == STEP_ALL) {
        (void)snprintf(renewal->silence, sizeof renewal->silence, "%s",
                       has_client ? kvapp_client_error(renewal->client) : connection.reason);
    }
    if (has_client) {
        kvapp_client_free(renewal->client);
    }
    options_done(&options);
}

/* Returns whether the file's certificate is due, or its CAs are not those of ca.pem. */
static bool is_outdated(struct renewal *renewal, const struct config_file *file)
{
    struct buf blocks = {0};
    struct buf authorities = {0};
    struct buf renewed = {0};
    char host[ADDRESS_SIZE_MAX];
    config_copy_blocks(buf_slice(&file->text), &blocks);
    pem_put_certificates(buf_slice(&blocks), PEM_AUTHORITIES, &authorities);
    address_host((const char *)cluster_file_address(file).data, host);
    X509 *old = pem_find_signed(buf_slice(&blocks), buf_slice(&authorities), slice_of(NULL, 0));
    const bool is_due =
        old != NULL &&
        (!slice_equal(buf_slice(&authorities), buf_slice(&renewal->authorities)) ||
         signer_renew_machine(&renewal->directory.signer, host, old, &renewed) != 0 ||
         renewed.size > 0);
    X509_free(old);
    buf_done(&blocks);
    buf_done(&authorities);
    buf_done(&renewed);
    return is_due;
}

/* Servers without an agent get new keys in their files. So do those of a cluster that is down,
 * because expired certificates may be the cause. Returns their number. */
static size_t renew_files(struct renewal *renewal)
{
    struct instructions files = {.out = stdout, .directory = &renewal->directory};
    struct listed_member server = {0};
    while ((server.id = cluster_directory_next_server(files.directory, server.id)) != 0) {
        char path[CLUSTER_FILE_SIZE];
        char error[OPTIONS_ERROR_SIZE];
        struct config_file *file = NULL;
        (void)cluster_directory_server_path(files.directory, server.id, path);
        if (config_file_read_first(path, error, sizeof error, &file) > 0) {
            renewal->error_count += tool_error("cert", EXIT_FAILED, "not updated: %s", error) != 0;
        } else if (cluster_file_address(file).size > 0 && is_outdated(renewal, file) &&
                   refresh(renewal, path)) {
            text_copy(server.address, sizeof server.address, cluster_file_address(file));
            server_list_add(&files.servers, &server);
        }
        config_file_free(file);
    }
    files.share_machines = instructions_find_shared_machine(files.servers.at, files.servers.count);
    if (files.servers.count > 0) {
        instructions_print_update(&files);
    }
    return files.servers.count;
}

/* Every machine's recorded certificate is from the new CA by now. */
static void drop_in_cluster(struct renewal *renewal, const struct options *options,
                            const char *admin_path)
{
    struct signer *signer = &renewal->directory.signer;
    buf_clear(&renewal->authorities);
    if (drop_old_authorities(signer, options) != 0 ||
        certificate_directory_put_authorities(&signer->directory, &renewal->authorities) != 0) {
        renewal->error_count += tool_error("cert", EXIT_FAILED, "%s", signer->directory.error) != 0;
    } else if (refresh(renewal, admin_path)) {
        update_cluster(renewal, admin_path, STEP_ALL);
    }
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
        certificate_directory_put_authorities(&directory->signer.directory,
                                              &renewal->authorities) != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", cluster_directory_error(directory));
    }
    if (!revoked_file_open(&renewal->revoked, admin_path)) {
        return tool_error("cert", EXIT_FAILED, "%s", renewal->revoked.error);
    }
    const struct renewed renewed = renew_certificates(&directory->signer, true);
    /* The administrator's next certificate works only once the servers trust its CA. But the
     * present one may have expired, so the first attempt may fail. */
    if (has_several(buf_slice(&renewal->authorities))) {
        update_cluster(renewal, admin_path, STEP_TRY_AUTHORITIES);
    }
    if (renewal->error_count == 0 && refresh(renewal, admin_path)) {
        update_cluster(renewal, admin_path, STEP_ALL);
    }
    const bool drops = options_given(options, OPTION_DROP_OLD_CA);
    if (renewal->error_count == 0 && renewal->silence[0] == '\0' && drops) {
        drop_in_cluster(renewal, options, admin_path);
    }
    const size_t file_count =
        renewal->error_count > 0 || renewal->has_machines ? 0 : renew_files(renewal);
    renewal->change_count += file_count;
    if (renewal->silence[0] != '\0') {
        (void)fflush(stdout);
        (void)tool_error("cert", EXIT_FAILED, "the machines' certificates cannot be checked: %s",
                         renewal->silence);
        renewal->error_count += file_count == 0 || drops;
    }
    if (renewed.count > 0 || renewal->has_new_admin) {
        (void)printf("\nAlso update the copies of %s and of renewed client certificates, if there "
                     "are any.\n",
                     OPTIONS_ADMIN_FILE);
    } else if (renewal->change_count + renewal->error_count + renewed.error_count == 0) {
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
    revoked_file_done(&renewal.revoked);
    buf_done(&renewal.authorities);
    buf_done(&renewal.description);
    return exit_status;
}
