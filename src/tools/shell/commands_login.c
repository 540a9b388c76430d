/* The command `user`, which gives a user a random password and prints how to connect with it. */
#include "tools/shell/handlers.h"

#include "base/assert.h"
#include "base/memory.h"
#include "config/program/config_save.h"
#include "tools/common/terminal.h"
#include "tools/setup/cluster_directory.h"
#include "tools/setup/running_options.h"
#include "tools/shell/example_program.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/trust_calls.h"

#include <stdlib.h>

/* What a client needs in order to connect as the user. */
struct login {
    const char *user;
    char password[CLUSTER_PASSWORD_SIZE];
    struct address_list servers; /* their client ports; the first one is connected */
    struct address_list etcd_servers;
    size_t shard_count; /* 0: no shards */
    bool is_spreading;  /* Some shards do not have the change yet. */
    bool has_tls;
    bool needs_certificate;
    bool takes_certificates;               /* A certificate logs a user in without a password. */
    bool lacks_etcd;                       /* The user has no permission for the etcd API. */
    char authority[CERTIFICATE_PATH_SIZE]; /* "": the system's CAs */
    struct certificate_pair certificate;   /* The paths are empty without one. */
    const char *embedding_file; /* the client's file, if no other file has the CA; else NULL */
    bool wants_example;
    enum example_language language;
};

/* ---- before the change ---- */

/* Such a name needs no escapes in a URL, and etcdctl can split it from the password. */
static bool is_plain_name(struct slice name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789._-";
    return signer_accepts_user(name) && name.data[0] != '-' &&
           strspn((const char *)name.data, allowed) == name.size;
}

static int find_servers(struct cli *cli, struct login *login)
{
    struct kvapp_peers peers;
    const int status = kvapp_members(cli->client, &peers);
    const uint32_t offset = cli->connection->options.client_port_offset;
    for (size_t i = 0; status == 0 && i < peers.count; i++) {
        /* The role of a new server is not known until it has connected. */
        if (peers.at[i].witness || (!peers.at[i].voter && peers.at[i].incarnation == 0)) {
            continue;
        }
        struct listed_member *servers = login->servers.at;
        const size_t at = login->servers.count;
        (void)address_add_port(peers.at[i].address, offset, servers[at].address);
        if (peers.at[i].id == peers.answered) {
            const struct listed_member first = servers[0];
            servers[0] = servers[at];
            servers[at] = first;
            struct option_set options = {0};
            (void)running_options_read(cli->client, peers.at[i].address, &options);
            const char *rule = options.at[OPTION_TLS_CLIENTS];
            login->takes_certificates = rule != NULL;
            login->needs_certificate = rule != NULL && strcmp(rule, "required") == 0;
            option_set_done(&options);
        }
        login->servers.count++;
    }
    return status;
}

/* Returns the `index`th data member of a shard, or NULL. */
static const struct shard_member *data_member(const struct shard_row *row, size_t index)
{
    for (size_t i = 0; i < row->member_count; i++) {
        if (!row->members[i].is_witness && index-- == 0) {
            return &row->members[i];
        }
    }
    return NULL;
}

static void add_server(struct address_list *list, const struct shard_row *row, size_t index)
{
    const struct shard_member *member = data_member(row, index);
    if (member != NULL && list->count < MEMBERS_MAX) {
        (void)address_add_port(member->address, row->client_port_offset,
                               list->at[list->count++].address);
    }
}

/* A cluster client starts from any server, so it gets some of each shard. etcd is in shard 0. */
static void find_shards(struct cli *cli, struct login *login)
{
    login->etcd_servers = login->servers;
    (void)scope_discover(cli);
    if (!shard_directory_is_confirmed(cli->client)) {
        return;
    }
    const struct shard_directory *directory = shard_known_directory(cli->client);
    login->shard_count = directory->count;
    login->servers.count = login->etcd_servers.count = 0;
    for (size_t index = 0; index < MEMBERS_MAX; index++) {
        add_server(&login->etcd_servers, &directory->rows[0], index);
        for (size_t shard = 0; shard < directory->count; shard++) {
            add_server(&login->servers, &directory->rows[shard], index);
        }
    }
}

/* Finds the CA certificate, and issues the user's certificate if the servers require one. */
static enum exit_status find_certificates(struct cli *cli, struct login *login)
{
    const struct kvapp_client_options *client = &cli->connection->options;
    char path[CLUSTER_PATH_SIZE];
    login->has_tls = client->tls;
    if (!client->tls) {
        return EXIT_DONE;
    }
    if (!cluster_directory_find(cli_config_path(cli), path)) {
        const struct config_file *file = cli->connection->given->file;
        const bool is_embedded =
            file != NULL && client->tls_ca != NULL && strcmp(client->tls_ca, file->path) == 0;
        login->embedding_file = is_embedded ? file->path : NULL;
        (void)snprintf(login->authority, sizeof login->authority, "%s",
                       is_embedded              ? "ca.pem"
                       : client->tls_ca == NULL ? ""
                                                : client->tls_ca);
        return EXIT_DONE;
    }
    (void)snprintf(login->authority, sizeof login->authority, "%s/" CLUSTER_CERTIFICATES "/ca.pem",
                   path);
    struct cluster_directory directory = {0};
    enum exit_status exit_status = EXIT_DONE;
    if (login->needs_certificate &&
        (cluster_directory_init(&directory, path, 0, NULL) != 0 ||
         cluster_directory_open(&directory) != 0 ||
         signer_add_client(&directory.signer, login->user, &login->certificate) != 0)) {
        exit_status =
            output_refusal(&cli->output, "file", "%s", cluster_directory_error(&directory));
    }
    cluster_directory_done(&directory);
    if (login->certificate.change != CERTIFICATE_KEPT && exit_status == EXIT_DONE) {
        exit_status = trust_calls_certify(cli, login->user, login->certificate.certificate);
    }
    return exit_status;
}

/* ---- output ---- */

static void print_file_option(FILE *out, const char *name, const char *path)
{
    if (path[0] != '\0') {
        (void)fprintf(out, " %s", name);
        shell_quote_print(out, path);
    }
}

static void print_tls_options(FILE *out, const struct login *login)
{
    print_file_option(out, "--cacert", login->authority);
    print_file_option(out, "--cert", login->certificate.certificate);
    print_file_option(out, "--key", login->certificate.key);
}

static void print_commands(FILE *out, const struct login *login)
{
    char host[ADDRESS_SIZE_MAX];
    const char *first = login->servers.at[0].address;
    address_host(first, host);
    (void)fputs(login->shard_count > 0 ? "    redis-cli -c -h" : "    redis-cli -h", out);
    shell_quote_print(out, host);
    (void)fprintf(out, " -p %s --user %s --pass %s%s", strrchr(first, ':') + 1, login->user,
                  login->password, login->has_tls ? " --tls" : "");
    print_tls_options(out, login);
    if (login->lacks_etcd) {
        (void)fputs("\n\netcd clients would also need the rule '+kv.etcd|keys'.\n", out);
        return;
    }
    struct buf endpoints = {0};
    for (size_t i = 0; i < login->etcd_servers.count; i++) {
        buf_print(&endpoints, "%s%s://%s", i == 0 ? "" : ",", login->has_tls ? "https" : "http",
                  login->etcd_servers.at[i].address);
    }
    buf_put_u8(&endpoints, 0);
    (void)fputs("\n    etcdctl --endpoints", out);
    shell_quote_print(out, (const char *)endpoints.data);
    (void)fprintf(out, " --user %s:%s", login->user, login->password);
    print_tls_options(out, login);
    (void)fputc('\n', out);
    buf_done(&endpoints);
}

static void print_needs(FILE *out, const struct login *login)
{
    if (login->shard_count > 0) {
        (void)fputs(
            "\nThe cluster has shards. A Redis Cluster client is the fastest, and needs the "
            "permission +cluster.\n",
            out);
    }
    if (login->embedding_file != NULL) {
        (void)fputs("\nThe application needs the CA certificate, but not the rest of your file:\n\n"
                    "    openssl x509 -out ca.pem -in",
                    out);
        shell_quote_print(out, login->embedding_file);
        (void)fputc('\n', out);
    } else if (login->authority[0] != '\0') {
        (void)fprintf(out, "\nWith the URL, the application also needs the CA certificate%s.\n",
                      login->certificate.key[0] != '\0'
                          ? " (--cacert), and its own certificate and key"
                          : " (--cacert)");
    }
    if (login->needs_certificate && login->certificate.key[0] == '\0') {
        (void)fprintf(out,
                      "\nThe servers also require a client certificate: `kvapp cert --user %s` "
                      "issues it where the CA is.\n",
                      login->user);
    }
}

static void set_path(json_t *object, const char *name, const char *path)
{
    if (path[0] != '\0') {
        output_set(object, name, output_json_text(path));
    }
}

/* The leader has applied the user's rules by now. */
static bool lacks_etcd(struct cli *cli, const char *user)
{
    const struct slice words[] = {slice_of_string("acl"), slice_of_string("dryrun"),
                                  slice_of_string(user), slice_of_string("kv.etcd"),
                                  slice_of_string("keys")};
    struct redis_link *link = redis_link_new(cli->client, NULL, 0);
    struct kvapp_reply reply;
    struct kvapp_value value;
    size_t cursor = 0;
    const bool is_denied = redis_link_call_at(link, REDIS_TO_LEADER, 0, words, 5, &reply) == 0 &&
                           kvapp_reply_value(&reply, &cursor, &value) &&
                           !slice_is_word(slice_of(value.bytes, value.size), "ok");
    redis_link_free(link);
    return is_denied;
}

/* A certificate that could not be issued here gets the names that `kvapp cert --user` gives it. */
static void put_example(const struct login *login, struct buf *out)
{
    struct certificate_pair pair = login->certificate;
    if (login->needs_certificate && pair.key[0] == '\0') {
        (void)snprintf(pair.certificate, sizeof pair.certificate, "client-%s.pem", login->user);
        (void)snprintf(pair.key, sizeof pair.key, "client-%s-key.pem", login->user);
    }
    const struct example_login example = {
        .user = login->user,
        .servers = &login->servers,
        .has_shards = login->shard_count > 0,
        .has_tls = login->has_tls,
        .authority = login->authority,
        .certificate = pair.certificate,
        .key = pair.key,
    };
    example_program_put(login->language, &example, out);
    buf_put_u8(out, 0);
}

static void print_example(struct cli *cli, const struct login *login, const char *program)
{
    (void)fprintf(cli->remarks,
                  "\nThe program reads the password from its environment:\n\n"
                  "    export REDIS_PASSWORD=%s\n\n%s\n\n",
                  login->password, example_program_usage(login->language));
    if (login->has_tls) {
        (void)fputs("On another machine, also copy the TLS files, and change their paths in the "
                    "program.\n\n",
                    cli->remarks);
    }
    CHECK(program != NULL);
    (void)fputs(program, cli->output.out);
}

/* The password is printed even if the certificate cannot be issued, because it is in effect. */
static enum exit_status print_login(struct cli *cli, struct login *login, const char *result)
{
    const enum exit_status exit_status = find_certificates(cli, login);
    struct output *output = &cli->output;
    struct buf url = {0};
    buf_print(&url, "%s://%s:%s@%s", login->has_tls ? "rediss" : "redis", login->user,
              login->password, login->servers.at[0].address);
    buf_put_u8(&url, 0);
    struct buf example = {0};
    if (login->wants_example) {
        put_example(login, &example);
    }
    if (output->json) {
        json_t *servers = json_array();
        for (size_t i = 0; i < login->servers.count; i++) {
            output_add(servers, output_json_text(login->servers.at[i].address));
        }
        json_t *object = json_pack("{s:b, s:s, s:s, s:o, s:o}", "ok", 1, "user", login->user,
                                   "password", login->password, "url",
                                   output_json_text((const char *)url.data), "servers", servers);
        if (login->shard_count > 0) {
            output_set_number(object, "shards", login->shard_count);
        }
        set_path(object, "ca", login->embedding_file != NULL ? "" : login->authority);
        set_path(object, "cert", login->certificate.certificate);
        set_path(object, "key", login->certificate.key);
        if (login->wants_example) {
            output_set(object, "example", output_json_text((const char *)example.data));
        }
        output_json(output, object);
    } else {
        FILE *out = login->wants_example ? cli->remarks : output->out;
        (void)fprintf(out, "%s %s. The password is shown only once:\n\n    %s\n\n", result,
                      login->user, (const char *)url.data);
        login->lacks_etcd = lacks_etcd(cli, login->user);
        print_commands(out, login);
        print_needs(out, login);
        if (login->wants_example) {
            print_example(cli, login, (const char *)example.data);
        }
    }
    buf_done(&example);
    buf_done(&url);
    return exit_status;
}

/* ---- the change ---- */

/* Runs ACL SETUSER with `first`, the password, and more rules. */
static enum exit_status set_user(struct cli *cli, struct login *login, const char *first,
                                 const struct slice *rules, size_t count)
{
    enum { FIXED = 5 };
    char password_rule[CLUSTER_PASSWORD_SIZE + 1];
    (void)snprintf(password_rule, sizeof password_rule, ">%s", login->password);
    const char *const fixed[FIXED] = {"acl", "setuser", login->user, first, password_rule};
    struct kvapp_word *words = memory_new(FIXED + count, sizeof *words);
    for (size_t i = 0; i < FIXED; i++) {
        words[i] = (struct kvapp_word){fixed[i], strlen(fixed[i])};
    }
    for (size_t i = 0; i < count; i++) {
        words[FIXED + i] = (struct kvapp_word){rules[i].data, rules[i].size};
    }
    struct kvapp_reply reply = {0};
    reply.status = kvapp_call(cli->client, words, FIXED + count, &reply);
    free(words);
    if (scope_change_is_spreading(cli, &reply)) {
        login->is_spreading = true;
        return EXIT_DONE; /* The password is in effect, so the user must get it. */
    }
    return reply.status == 0 ? EXIT_DONE
                             : cli_show_failure(cli, "server", slice_of(NULL, 0), &reply);
}

static enum exit_status add_user(struct cli *cli, const struct cli_call *call, struct login *login)
{
    /* Sentinel clients send ROLE. Both it and etcd's API are in the category @admin. */
    const struct slice usual[] = {slice_of_string("~*"),    slice_of_string("&*"),
                                  slice_of_string("+@all"), slice_of_string("-@admin"),
                                  slice_of_string("+role"), slice_of_string("+kv.etcd|keys")};
    const bool has_rules = call->count > 2;
    const enum exit_status exit_status =
        has_rules ? set_user(cli, login, "on", call->arguments + 2, call->count - 2)
                  : set_user(cli, login, "on", usual, sizeof usual / sizeof usual[0]);
    bool has_commands = !has_rules;
    for (size_t i = 2; i < call->count; i++) {
        has_commands |= strchr((const char *)call->arguments[i].data, '+') != NULL ||
                        slice_is_word(call->arguments[i], "allcommands");
    }
    if (exit_status == EXIT_DONE && !has_commands) {
        (void)fputs(
            "Note: these rules allow no command; add one such as +@all with `acl setuser`\n",
            stderr);
    }
    return exit_status != EXIT_DONE ? exit_status : print_login(cli, login, "Created the user");
}

/* Both passwords are valid while the file changes, so an interruption cannot lock its owner out. */
static enum exit_status replace_own_password(struct cli *cli, struct login *login, const char *path)
{
    char error[OPTIONS_ERROR_SIZE];
    const struct config_change change = {.option = &config_password,
                                         .value = slice_of_string(login->password)};
    enum exit_status exit_status = set_user(cli, login, "on", NULL, 0);
    if (exit_status == EXIT_DONE && config_save(path, &change, 1, error, sizeof error) != 0) {
        return output_refusal(&cli->output, "file", "%s", error);
    }
    if (exit_status == EXIT_DONE) {
        exit_status = cli_use_password(cli, change.value);
    }
    exit_status =
        exit_status != EXIT_DONE ? exit_status : set_user(cli, login, "resetpass", NULL, 0);
    if (exit_status == EXIT_DONE && cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:s, s:o}", "ok", 1, "user", login->user, "file",
                                            output_json_text(path)));
    } else if (exit_status == EXIT_DONE) {
        (void)fprintf(cli->output.out, "Replaced the password of %s, and saved it in %s.\n",
                      login->user, path);
    }
    return exit_status;
}

static enum exit_status replace_other_password(struct cli *cli, struct login *login)
{
    const enum exit_status exit_status = set_user(cli, login, "resetpass", NULL, 0);
    return exit_status != EXIT_DONE ? exit_status
                                    : print_login(cli, login, "Replaced the password of");
}

static enum exit_status replace_password(struct cli *cli, struct login *login, bool disconnects)
{
    const struct config_file *file = cli->connection->given->file;
    const bool is_own = cli_config_path(cli) != NULL && file->password.line != 0 &&
                        slice_equal(file->settings[OPTION_USER].text, slice_of_string(login->user));
    enum exit_status exit_status =
        is_own ? replace_own_password(cli, login, file->path) : replace_other_password(cli, login);
    if (exit_status == EXIT_DONE && disconnects) {
        exit_status = trust_calls_disconnect(cli, login->user);
    }
    if (exit_status == EXIT_DONE && login->takes_certificates) {
        (void)fflush(cli->output.out);
        (void)fprintf(stderr,
                      "Note: a client certificate of %s still logs in without the password. If it "
                      "has leaked too, run '%srevoke user %s'\n",
                      login->user, output_program(&cli->output), login->user);
    }
    return exit_status;
}

enum exit_status commands_login_run(struct cli *cli, const struct cli_call *call)
{
    const struct slice name = call->arguments[1];
    const bool adds = slice_is_word(call->arguments[0], "add");
    const bool disconnects = options_given(call->options, OPTION_DISCONNECT);
    const bool wants_example = options_given(call->options, OPTION_EXAMPLE);
    const bool replaces = slice_is_word(call->arguments[0], "password") && call->count == 2;
    if (adds ? disconnects : !replaces || wants_example) {
        return cli_show_usage_with(cli, call->command, call->command->details);
    }
    if (!is_plain_name(name)) {
        return output_usage(&cli->output,
                            "Error: a name has 1 to 64 letters, digits, dots, dashes and "
                            "underscores; '%sacl setuser' accepts other names",
                            output_program(&cli->output));
    }
    bool exists = false;
    struct login login = {
        .user = (const char *)name.data,
        .wants_example = wants_example,
        .language = (enum example_language)options_number(call->options, OPTION_EXAMPLE),
    };
    enum exit_status exit_status = commands_users_find(cli, name, &exists);
    if (exit_status == EXIT_DONE && exists == adds) {
        return output_refusal(&cli->output, exists ? "exists" : "not_found",
                              "the user %s %s; '%suser %s %s' %s", login.user,
                              exists ? "already exists" : "does not exist",
                              output_program(&cli->output), exists ? "password" : "add", login.user,
                              exists ? "replaces its password" : "creates it");
    }
    if (exit_status == EXIT_DONE && adds) {
        exit_status = commands_revoke_predecessor(cli, login.user);
    }
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    cluster_password_new(login.password);
    const int status = find_servers(cli, &login);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    find_shards(cli, &login);
    exit_status = adds ? add_user(cli, call, &login) : replace_password(cli, &login, disconnects);
    return login.is_spreading ? EXIT_NO_ANSWER : exit_status;
}
