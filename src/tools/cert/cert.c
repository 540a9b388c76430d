/* The subcommand `kvapp cert`: makes the certificates of a cluster and its clients. */
#include "tools/subcommands.h"

#include "base/address_list.h"
#include "config/config_file.h"
#include "config/program/config_save.h"
#include "tools/cert/signer.h"
#include "tools/common/exit_status.h"
#include "tools/machine/machine.h"
#include "tools/setup/cluster_directory.h"
#include "tools/setup/host_list.h"
#include "tools/setup/renew.h"

#include <stdio.h>

/* A run of `kvapp cert`. The examples that it prints at the end name the first certificates that it
 * has made. */
struct cert_run {
    struct signer signer;
    const char *cluster; /* NULL: a server alone, at the address that is the default everywhere */
    struct server_list members;
    struct certificate_pair first_server;
    struct certificate_pair first_client;
    const char *first_user; /* NULL: there are only servers */
    size_t change_count;
};

/* ---- output ---- */

static void print_file(const char *path, enum certificate_change change, const char *purpose)
{
    static const char *const changes[] = {"kept", "made", "renewed"};
    (void)printf("%-34s  %-7s  %s\n", path, changes[change], purpose);
}

/* `purpose` says whose certificate it is. */
static void print_pair(struct cert_run *run, const struct certificate_pair *pair,
                       const char *purpose)
{
    char sentence[ADDRESS_SIZE_MAX + 64];
    (void)snprintf(sentence, sizeof sentence, "%s, valid until %s", purpose, pair->end);
    print_file(pair->certificate, pair->change, sentence);
    print_file(pair->key, pair->key_change, "private key: keep it secret");
    run->change_count += pair->change != CERTIFICATE_KEPT;
}

static void print_authority(struct cert_run *run)
{
    char sentence[128];
    (void)snprintf(sentence, sizeof sentence,
                   "CA certificate, valid until %s: for all servers and clients",
                   run->signer.authority.end);
    print_file(run->signer.authority.certificate, run->signer.authority.change, sentence);
    print_file(run->signer.authority.key, run->signer.authority.key_change,
               "signs new certificates: keep it secret and off the servers");
    run->change_count += run->signer.authority.change != CERTIFICATE_KEPT;
}

static void print_options(const struct cert_run *run, const struct certificate_pair *own)
{
    (void)printf("--tls-ca %s", run->signer.authority.certificate);
    if (own->key[0] != '\0') {
        (void)printf(" \\\n        --tls-cert %s --tls-key %s", own->certificate, own->key);
    }
    (void)printf("\n");
}

static void print_client(const struct cert_run *run)
{
    (void)printf("\n    kvapp client ");
    if (run->cluster != NULL) {
        (void)printf("--cluster %s ", run->cluster);
    }
    (void)printf("\\\n        ");
    print_options(run, &run->first_client);
}

static void print_next_steps(const struct cert_run *run)
{
    if (run->first_server.key[0] != '\0') {
        (void)printf("\nCopy ca.pem and each server's certificate and key to that server, and pass "
                     "them to\n`kvapp server`%s:\n\n    ",
                     run->members.count > 1 ? ". For the first server" : "");
        print_options(run, &run->first_server);
        (void)printf("\nIn a cluster that runs without TLS, also add --tls allow until all servers "
                     "and\nclients have their files. Then connect a client:\n");
    } else {
        (void)printf("\nCopy ca.pem and these two files to the client, and connect. The user must "
                     "exist:\n`kvapp client user add %s` creates one.\n",
                     run->first_user);
    }
    print_client(run);
}

/* ---- servers and clients ---- */

/* Several servers on one host share a certificate. */
static bool is_first_of_host(const struct server_list *members, size_t position, const char *host)
{
    for (size_t i = 0; i < position; i++) {
        char other[ADDRESS_SIZE_MAX];
        address_host(members->at[i].address, other);
        if (strcmp(host, other) == 0) {
            return false;
        }
    }
    return true;
}

static void print_shared_names(const struct cert_run *run)
{
    struct buf names = {0};
    signer_write_shared_names(&run->signer, &names);
    if (names.size > 0) {
        (void)printf("%-45salso valid for %.*s, like the other servers\n", "", (int)names.size,
                     (const char *)names.data);
    }
    buf_done(&names);
}

static int add_server(struct cert_run *run, const char *host)
{
    struct certificate_pair pair;
    const int err = signer_add_server(&run->signer, host, &pair);
    if (err == 0) {
        print_pair(run, &pair, host);
        run->first_server = run->first_server.key[0] == '\0' ? pair : run->first_server;
    }
    if (err == 0 && pair.change == CERTIFICATE_MADE) {
        print_shared_names(run);
    }
    if (err == 0 && address_host_is_wildcard(host)) {
        (void)fprintf(stderr,
                      "kvapp cert: %s is a wildcard address; specify the address used to reach the "
                      "server, or its certificate will only be valid on its own machine\n",
                      host);
    }
    return err;
}

static int add_servers(struct cert_run *run)
{
    int err = 0;
    for (size_t i = 0; i < run->members.count && err == 0; i++) {
        char host[ADDRESS_SIZE_MAX];
        address_host(run->members.at[i].address, host);
        err = is_first_of_host(&run->members, i, host) ? add_server(run, host) : 0;
    }
    return err;
}

static int add_client(struct cert_run *run, const char *user)
{
    struct certificate_pair pair;
    const int err = signer_add_client(&run->signer, user, &pair);
    if (err == 0) {
        print_pair(run, &pair, user);
        run->first_user = run->first_user == NULL ? user : run->first_user;
        run->first_client = run->first_client.key[0] == '\0' ? pair : run->first_client;
    }
    return err;
}

/* ---- --install ---- */

/*
 * `kvapp cert --install FILE`: reads a configuration file with a new key from standard input, and
 * copies its certificates into the file that a machine uses. Copying the whole file instead would
 * revert the options that were changed on the server, such as its data directory or a security
 * setting.
 */

/* Returns the address of a server's file, or the user of a client's. */
static const char *owner_of(const struct config_file *file)
{
    const struct slice text =
        file->is_for_client ? file->settings[OPTION_USER].text : cluster_file_address(file);
    return text.data == NULL ? NULL : (const char *)text.data;
}

static bool have_same_owner(const struct config_file *one, const struct config_file *other)
{
    return one->is_for_client == other->is_for_client && owner_of(one) != NULL &&
           owner_of(other) != NULL &&
           (one->is_for_client ? strcmp(owner_of(one), owner_of(other)) == 0
                               : host_is_same(owner_of(one), owner_of(other)));
}

static int install(const struct config_file *renewed, const struct config_file *target)
{
    if (target->key_line == 0) {
        return tool_error("cert", EXIT_FAILED, "%s embeds no certificate, so nothing was changed",
                          target->path);
    }
    if (!have_same_owner(renewed, target)) {
        return tool_error("cert", EXIT_FAILED,
                          "the certificate is for %s, but %s is for %s, so nothing was changed",
                          owner_of(renewed) == NULL ? "no host" : owner_of(renewed), target->path,
                          owner_of(target) == NULL ? "no host" : owner_of(target));
    }
    char error[OPTIONS_ERROR_SIZE];
    struct buf blocks = {0};
    struct buf text = {0};
    config_copy_blocks(buf_slice(&renewed->text), &blocks);
    config_edit_blocks(buf_slice(&target->text), buf_slice(&blocks), &text);
    const int err = config_save_text(target->path, buf_slice(&text), error, sizeof error);
    buf_done(&blocks);
    buf_done(&text);
    if (err != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", error);
    }
    (void)printf("Installed the certificates of %s in %s.\n", owner_of(target), target->path);
    return EXIT_DONE;
}

/* Returns the program's exit status. */
static int install_main(const struct options *options)
{
    if (options->argument_count > 0 || options_typed(options, OPTION_CLUSTER) ||
        options_given(options, OPTION_RENEW) || options_given(options, OPTION_NAMES)) {
        return tool_error("cert", EXIT_USAGE, "--install issues no certificates; use it alone");
    }
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *target = NULL;
    struct config_file *renewed =
        machine_read_input("cert", "kvapp cert --install kvapp.conf < server-1.conf");
    int exit_status = EXIT_USAGE;
    if (renewed != NULL) {
        const char *path = options_string(options, OPTION_INSTALL);
        exit_status = config_file_read_first(path, error, sizeof error, &target) == 0
                          ? install(renewed, target)
                          : tool_error("cert", EXIT_FAILED, "%s", error);
    }
    config_file_free(renewed);
    config_file_free(target);
    return exit_status;
}

/* ---- the subcommand ---- */

/* Running `kvapp cert` in the wrong directory creates a CA that no existing cluster trusts. */
static void mention_other_authority(void)
{
    char path[CLUSTER_PATH_SIZE];
    if (cluster_directory_find_default(path)) {
        (void)fprintf(stderr,
                      "kvapp cert: this is a new CA. The cluster of `kvapp init` has its own: use "
                      "--dir %s/" CLUSTER_CERTIFICATES ", or `kvapp cert --renew`\n",
                      path);
    }
}

static int make_all(struct cert_run *run, const struct options *options)
{
    int err = signer_open(&run->signer, options_string(options, OPTION_DIR));
    if (err == 0) {
        print_authority(run);
    }
    if (err == 0 && run->signer.authority.change == CERTIFICATE_MADE &&
        !options_given(options, OPTION_DIR)) {
        mention_other_authority();
    }
    /* --user alone does not ask for servers, whose list may come from the environment. */
    if (err == 0 && (options->argument_count == 0 || options_typed(options, OPTION_CLUSTER))) {
        err = add_servers(run);
    }
    for (size_t i = 0; i < options->argument_count && err == 0; i++) {
        err = add_client(run, (const char *)options->arguments[i].data);
    }
    return err;
}

static int run_cert(struct cert_run *run, const struct options *options)
{
    if (signer_init(&run->signer, (uint32_t)options_number(options, OPTION_DAYS),
                    options_string(options, OPTION_NAMES)) != 0) {
        return tool_error("cert", EXIT_USAGE, "%s", run->signer.directory.error);
    }
    if (make_all(run, options) != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", run->signer.directory.error);
    }
    /* A problem with a certificate that the user has not asked for is only reported. */
    const struct renewed others = renew_certificates(&run->signer, false);
    if (run->change_count > 0) {
        print_next_steps(run);
    }
    if (others.count > 0) {
        renew_print_copy_step();
    } else if (run->change_count + others.error_count == 0) {
        renew_print_nothing();
    }
    return EXIT_DONE;
}

static int check_and_run(const struct options *options)
{
    for (size_t i = 0; i < options->argument_count; i++) {
        if (!signer_accepts_user(options->arguments[i])) {
            return tool_error(
                "cert", EXIT_USAGE,
                "--user: a name must be 1 to 64 bytes long, without spaces or slashes");
        }
    }
    struct cert_run run = {.cluster = options_string(options, OPTION_CLUSTER)};
    char error[OPTIONS_ERROR_SIZE];
    const char *lists = run.cluster == NULL ? "127.0.0.1:8080" : run.cluster;
    for (size_t shard = 0; shard < address_list_count_shards(lists); shard++) {
        if (server_list_add_shard(&run.members, lists, shard, error, sizeof error) != 0) {
            return tool_error("cert", EXIT_USAGE, "%s", error);
        }
    }
    const int exit_status = run_cert(&run, options);
    signer_done(&run.signer);
    return exit_status;
}

int cert_main(const struct options *options)
{
    for (const struct option_text *at = options->texts.warnings; at != NULL; at = at->next) {
        (void)fprintf(stderr, "kvapp cert: %s\n", at->text);
    }
    const bool renews =
        options_given(options, OPTION_RENEW) || options_given(options, OPTION_DROP_OLD_CA);
    const int exit_status = options_given(options, OPTION_INSTALL) ? install_main(options)
                            : renews                               ? renew_main(options)
                                                                   : check_and_run(options);
    return fflush(stdout) == 0 ? exit_status
                               : tool_error("cert", EXIT_FAILED, "cannot write the output");
}
