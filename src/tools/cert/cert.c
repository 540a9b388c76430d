#include "tools/cert/cert.h"

#include "base/address_list.h"
#include "tools/cert/certificate_files.h"
#include "tools/common/exit_status.h"

#include <stdio.h>

enum { USER_SIZE_MAX = 64 }; /* the limit of the standard for a common name */

/* A run of `kvapp cert`. The examples that it prints at the end name the first certificates that it
 * has made. */
struct cert_run {
    struct certificate_directory directory;
    struct certificate_pair authority;
    uint32_t days;
    const char *cluster; /* NULL: a server alone, at the address that is the default everywhere */
    struct address_list members;
    GENERAL_NAMES *more_names;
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
                   run->authority.end);
    print_file(run->authority.certificate, run->authority.change, sentence);
    print_file(run->authority.key, run->authority.key_change,
               "signs new certificates: keep it secret and off the servers");
    run->change_count += run->authority.change != CERTIFICATE_KEPT;
}

static void print_options(const struct cert_run *run, const struct certificate_pair *own)
{
    (void)printf("--tls-ca %s", run->authority.certificate);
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
                     "exist:\n`kvapp client acl setuser %s on ...` creates it.\n",
                     run->first_user);
    }
    print_client(run);
}

/* ---- servers and clients ---- */

/* Returns the host of an address that was checked, without the brackets of IPv6. */
static void copy_host(const char *address, char out[ADDRESS_SIZE_MAX])
{
    const size_t size = (size_t)(strrchr(address, ':') - address);
    const bool has_brackets = size >= 2 && address[0] == '[';
    (void)snprintf(out, ADDRESS_SIZE_MAX, "%.*s", (int)(has_brackets ? size - 2 : size),
                   address + has_brackets);
}

/* Several servers on one host share a certificate. */
static bool is_first_of_host(const struct address_list *members, size_t position, const char *host)
{
    for (size_t i = 0; i < position; i++) {
        char other[ADDRESS_SIZE_MAX];
        copy_host(members->at[i].address, other);
        if (strcmp(host, other) == 0) {
            return false;
        }
    }
    return true;
}

/* Whether the host stands for all addresses of a machine, as --listen allows, so that a certificate
 * cannot name it. */
static bool is_wildcard(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 || strcmp(host, "*") == 0;
}

static int add_server(struct cert_run *run, const char *host)
{
    char name[ADDRESS_SIZE_MAX + 16];
    (void)snprintf(name, sizeof name, "server-%s", host);
    for (char *at = name; *at != '\0'; at++) {
        *at = (char)(*at == ':' || *at == '/' ? '_' : *at); /* scp takes a colon for a host */
    }
    const struct certificate_request request = {
        .kind = CERTIFICATE_SERVER, .name = host, .more_names = run->more_names, .days = run->days};
    struct certificate_pair pair;
    const int err = certificate_directory_add(&run->directory, name, &request, &pair);
    if (err == 0) {
        print_pair(run, &pair, host);
        run->first_server = run->first_server.key[0] == '\0' ? pair : run->first_server;
    }
    if (err == 0 && is_wildcard(host)) {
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
        copy_host(run->members.at[i].address, host);
        err = is_first_of_host(&run->members, i, host) ? add_server(run, host) : 0;
    }
    return err;
}

static int add_client(struct cert_run *run, const char *user)
{
    char name[USER_SIZE_MAX + 16];
    (void)snprintf(name, sizeof name, "client-%s", user);
    const struct certificate_request request = {
        .kind = CERTIFICATE_CLIENT, .name = user, .days = run->days};
    struct certificate_pair pair;
    const int err = certificate_directory_add(&run->directory, name, &request, &pair);
    if (err == 0) {
        print_pair(run, &pair, user);
        run->first_user = run->first_user == NULL ? user : run->first_user;
        run->first_client = run->first_client.key[0] == '\0' ? pair : run->first_client;
    }
    return err;
}

/* ---- the subcommand ---- */

/* A user's name becomes a part of a file name. */
static bool user_is_valid(struct slice user)
{
    for (size_t i = 0; i < user.size; i++) {
        if (user.data[i] <= ' ' || user.data[i] == '/' || user.data[i] == 0x7f) {
            return false;
        }
    }
    return user.size > 0 && user.size <= USER_SIZE_MAX;
}

/* Reads --names. Returns an exit status. */
static int take_names(struct cert_run *run, const char *list)
{
    static const char separators[] = ", \t\r\n";
    run->more_names = GENERAL_NAMES_new();
    for (const char *at = list + strspn(list, separators); *at != '\0';
         at += strspn(at, separators)) {
        char host[ADDRESS_SIZE_MAX];
        const size_t size = strcspn(at, separators);
        const int bracket = size > 2 && at[0] == '[' && at[size - 1] == ']'; /* IPv6 */
        (void)snprintf(host, sizeof host, "%.*s", (int)size - 2 * bracket, at + bracket);
        if (size >= sizeof host || !certificate_names_add(run->more_names, host)) {
            GENERAL_NAMES_free(run->more_names);
            return tool_error("cert", EXIT_USAGE,
                              "--names: \"%s\" is not a host name or IP address: specify "
                              "it without a port, such as db.example",
                              host);
        }
        at += size;
    }
    return EXIT_DONE;
}

static int make_all(struct cert_run *run, const struct options *options)
{
    int err = certificate_directory_open(&run->directory, options_string(options, OPTION_DIR),
                                         &run->authority);
    if (err == 0) {
        print_authority(run);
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

int cert_main(const struct options *options)
{
    for (const struct option_text *at = options->texts.warnings; at != NULL; at = at->next) {
        (void)fprintf(stderr, "kvapp cert: %s\n", at->text);
    }
    for (size_t i = 0; i < options->argument_count; i++) {
        if (!user_is_valid(options->arguments[i])) {
            return tool_error(
                "cert", EXIT_USAGE,
                "--user: a name must be 1 to 64 bytes long, without spaces or slashes");
        }
    }
    struct cert_run run = {
        .cluster = options_string(options, OPTION_CLUSTER),
        .days = (uint32_t)options_number(options, OPTION_DAYS),
    };
    char error[OPTIONS_ERROR_SIZE];
    if (address_list_parse(run.cluster == NULL ? "127.0.0.1:8080" : run.cluster, &run.members,
                           error, sizeof error) != 0) {
        return tool_error("cert", EXIT_USAGE, "%s", error);
    }
    const char *names = options_string(options, OPTION_NAMES);
    if (names != NULL && take_names(&run, names) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const int err = make_all(&run, options);
    GENERAL_NAMES_free(run.more_names);
    certificate_directory_done(&run.directory);
    if (err != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", run.directory.error);
    }
    if (run.change_count > 0) {
        print_next_steps(&run);
    } else {
        (void)printf("\nNothing to do: no certificate expires within %d days.\n",
                     CERTIFICATE_RENEW_DAYS);
    }
    return fflush(stdout) == 0 ? EXIT_DONE
                               : tool_error("cert", EXIT_FAILED, "cannot write the output");
}
