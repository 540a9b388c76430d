#include "server/option_checks/server_check.h"

#include "base/address_list.h"
#include "base/number.h"
#include "config/config_file.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"
#include "store/records/settings.h"

#include <stdio.h>

struct judge {
    const struct options *options;
    server_mistake_fn mistake;
    void *context;
    size_t count;
};

/* These say together which server of which cluster this is. */
static const enum option_id identifying[] = {OPTION_NODE_ID, OPTION_BIND,
                                             OPTION_LISTEN,  OPTION_CLUSTER,
                                             OPTION_JOIN,    OPTION_CLIENT_PORT_OFFSET};

/* Reports a mistake, at the place of the first option in the file that it is about. */
static void report(struct judge *judge, struct server_mistake *mistake, const char *sentence)
{
    char place[CONFIG_PLACE_SIZE] = "";
    const struct config_file *file = judge->options->file;
    for (size_t i = 0; i < OPTION_COUNT && file != NULL; i++) {
        if (mistake->concerns[i] && judge->options->values[i].source == OPTION_FROM_FILE) {
            config_file_place(file, (enum option_id)i, place, sizeof place);
            break;
        }
    }
    const bool has_place = strncmp(sentence, place, strlen(place)) == 0;
    (void)snprintf(mistake->sentence, sizeof mistake->sentence, "%s%s", has_place ? "" : place,
                   sentence);
    judge->count++;
    judge->mistake(judge->context, mistake);
}

/* Reports a mistake about the options that the sentence names, as on the command line. */
static void report_named(void *context, const char *sentence)
{
    struct server_mistake mistake = {0};
    for (const char *at = strstr(sentence, "--"); at != NULL; at = strstr(at, "--")) {
        at += 2;
        const size_t size = strspn(at, "abcdefghijklmnopqrstuvwxyz-");
        const struct option *option = option_find(slice_of(at, size));
        if (option != NULL) {
            mistake.concerns[option - option_table] = true;
        }
    }
    report(context, &mistake, sentence);
}

static void check_member(struct judge *judge, struct node_config *ret_config, bool *ret_is_known)
{
    char error[OPTIONS_ERROR_SIZE];
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    node.listen = options_string(judge->options, OPTION_LISTEN);
    node.http_host = ""; /* the default */
    *ret_is_known = options_check_ports(judge->options, error, sizeof error) == 0 &&
                    server_options_fill_member(judge->options, &node, error, sizeof error) == 0 &&
                    node_config_init(&node, ret_config, error, sizeof error) == 0;
    if (*ret_is_known) {
        return;
    }
    struct server_mistake mistake = {0};
    for (size_t i = 0; i < sizeof identifying / sizeof identifying[0]; i++) {
        mistake.concerns[identifying[i]] = true;
    }
    report(judge, &mistake, error);
}

/* Checks the options that may change while the server runs, such as those for Redis clients. */
static void check_run_time(struct judge *judge)
{
    char error[OPTIONS_ERROR_SIZE];
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    /* Any password conflicts with --initial-admin, so its file need not be read. */
    const struct kvapp_setting password = {.name = setting_password_name, .value = ""};
    node.cluster_settings = &password;
    node.cluster_setting_count = options_given(judge->options, OPTION_REQUIREPASS) ||
                                 options_given(judge->options, OPTION_REQUIREPASS_FILE);
    if (server_options_fill(judge->options, &node, error, sizeof error) == 0 &&
        node_check_run_time_options(&node, error, sizeof error) != 0) {
        report_named(judge, error);
    }
}

/* Checks one option by itself. */
static void check_alone(struct judge *judge, enum option_id id)
{
    char error[OPTIONS_ERROR_SIZE];
    struct node_config config;
    struct kvapp_node_options node;
    struct server_mistake mistake = {0};
    kvapp_node_options_init(&node);
    node.bind = "127.0.0.1:8080"; /* Any address will do. */
    server_options_fill_field(judge->options, id, &node);
    if (node_config_init(&node, &config, error, sizeof error) != 0) {
        mistake.concerns[id] = true;
        report(judge, &mistake, error);
    }
}

/* ---- the HTTP port ---- */

static bool is_every_address(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 || strcmp(host, "[::]") == 0;
}

/* Whether listening at the port of `address` leaves no room for HTTP. */
static bool takes_port(const char *address, const char *host, uint64_t port)
{
    const char *colon = strrchr(address, ':');
    const size_t size = (size_t)(colon - address);
    char other[ADDRESS_SIZE_MAX];
    (void)snprintf(other, sizeof other, "%.*s", (int)size, address);
    uint64_t number = 0;
    return number_parse_digits(slice_of_string(colon + 1), &number) && number == port &&
           (strcmp(other, host) == 0 || is_every_address(other) || is_every_address(host));
}

static void check_http(struct judge *judge, const struct node_config *config)
{
    const uint64_t port = options_number(judge->options, OPTION_HTTP_PORT);
    const char *host = options_string(judge->options, OPTION_HTTP_HOST);
    host = host == NULL ? config->monitoring_host : host;
    char sentence[OPTIONS_ERROR_SIZE];
    char same[ADDRESS_SIZE_MAX];
    if (port == 0) {
        return;
    }
    if (address_add_port(host, 0, same) == 0) {
        (void)snprintf(
            sentence, sizeof sentence,
            "--http-host takes a host without a port, not %.200s; set the port with --http-port",
            host);
        report_named(judge, sentence);
    }
    if (takes_port(config->listen, host, port) || takes_port(config->client_listen, host, port)) {
        (void)snprintf(sentence, sizeof sentence,
                       "--http-port cannot be %llu, since the server uses this port for %s; choose "
                       "another",
                       (unsigned long long)port,
                       takes_port(config->listen, host, port) ? "other servers" : "clients");
        report_named(judge, sentence);
    }
}

static void check_etcd_port(struct judge *judge, const struct node_config *config)
{
    const uint64_t port = options_number(judge->options, OPTION_ETCD_PORT);
    const char *user = takes_port(config->listen, "::", port)                     ? "other servers"
                       : takes_port(config->client_listen, "::", port)            ? "clients"
                       : port == options_number(judge->options, OPTION_HTTP_PORT) ? "HTTP"
                                                                                  : NULL;
    char sentence[OPTIONS_ERROR_SIZE];
    if (port != 0 && user != NULL) {
        (void)snprintf(sentence, sizeof sentence,
                       "--etcd-port cannot be %llu, since the server uses this port for %s; choose "
                       "another",
                       (unsigned long long)port, user);
        report_named(judge, sentence);
    }
}

/* ---- TLS ---- */

/* While a server runs, clients may set the options one after the other. Nothing is encrypted before
 * that, and the server itself refuses what would lock clients out. */
static bool is_changing_tls(const struct options *options)
{
    return options->values[OPTION_TLS].source == OPTION_CHANGED ||
           options->values[OPTION_TLS_CERT].source == OPTION_CHANGED ||
           options->values[OPTION_TLS_KEY].source == OPTION_CHANGED ||
           options->values[OPTION_TLS_CA].source == OPTION_CHANGED ||
           options->values[OPTION_TLS_CLIENTS].source == OPTION_CHANGED;
}

/* Whether an option for TLS has a value that needs a certificate. */
static bool wants(const struct options *options, enum option_id id)
{
    return options_given(options, id) &&
           (id != OPTION_TLS_CLIENTS || options_number(options, id) != 0);
}

/* That exposes no more than the options say, so it is left to config/review.h. */
static bool allows_tls_in_vain(const struct options *options)
{
    return options_given(options, OPTION_TLS) && !options_given(options, OPTION_TLS_CERT) &&
           options_number(options, OPTION_TLS) == OPTION_TLS_ALLOW;
}

/* Refuses options without which a port would be open although others say that it must not be. */
static void check_tls(struct judge *judge)
{
    static const enum option_id useless[] = {OPTION_TLS, OPTION_TLS_CLIENTS, OPTION_TLS_CA,
                                             OPTION_TLS_KEY};
    static const enum option_id risky[] = {OPTION_TLS_CA, OPTION_TLS_CLIENTS};
    const struct options *options = judge->options;
    const bool has_certificate = options_given(options, OPTION_TLS_CERT);
    const bool is_off =
        options_given(options, OPTION_TLS) && options_number(options, OPTION_TLS) == OPTION_TLS_OFF;
    char sentence[OPTIONS_ERROR_SIZE];
    if (is_off || is_changing_tls(options) || allows_tls_in_vain(options)) {
        return;
    }
    for (size_t i = 0; i < sizeof useless / sizeof useless[0] && !has_certificate; i++) {
        if (wants(options, useless[i])) {
            (void)snprintf(
                sentence, sizeof sentence,
                "--%s needs a certificate, without which nothing is encrypted: specify one with "
                "--tls-cert%s (`kvapp cert` creates it), or use --tls off",
                option_table[useless[i]].name,
                options->has_empty_variable[OPTION_TLS_CERT] ? " (KVAPP_TLS_CERT is empty)" : "");
            report_named(judge, sentence);
            return;
        }
    }
    for (size_t i = 0; i < sizeof risky / sizeof risky[0] && has_certificate; i++) {
        const struct option *option = &option_table[risky[i]];
        if (options->has_empty_variable[risky[i]] && !options_given(options, risky[i])) {
            (void)snprintf(sentence, sizeof sentence,
                           "%s is empty, but --tls-cert is set: give --%s a value, or remove the "
                           "variable to use the default",
                           option->environment, option->name);
            report_named(judge, sentence);
        }
    }
}

/* ---- the interface ---- */

size_t server_check_options(const struct options *options, server_mistake_fn mistake, void *context)
{
    struct judge judge = {.options = options, .mistake = mistake, .context = context};
    static const enum option_id alone[] = {
        OPTION_READS,      OPTION_DATA_DIR,   OPTION_HTTP_HOST,     OPTION_HTTP_URL,
        OPTION_HTTP_NAMES, OPTION_AUDIT_KEYS, OPTION_REDIS_VERSION, OPTION_ANNOUNCE_HOST};
    struct node_config config;
    bool is_known = false;
    (void)server_options_check_timing(options, report_named, &judge);
    for (size_t i = 0; i < sizeof alone / sizeof alone[0]; i++) {
        check_alone(&judge, alone[i]);
    }
    check_run_time(&judge);
    check_tls(&judge);
    check_member(&judge, &config, &is_known);
    if (is_known) {
        check_http(&judge, &config);
        check_etcd_port(&judge, &config);
    }
    return judge.count;
}

struct first_mistake {
    const struct options *options;
    char *text;
    size_t size;
};

void server_check_name_variables(const struct options *options, const bool concerns[OPTION_COUNT],
                                 char *error, size_t error_size)
{
    size_t used = strlen(error);
    for (size_t i = 0; i < OPTION_COUNT && used < error_size; i++) {
        const struct option_value *value = &options->values[i];
        if (concerns[i] && value->source == OPTION_FROM_ENVIRONMENT) {
            used += (size_t)snprintf(error + used, error_size - used,
                                     "; %s is in the environment: %s", option_table[i].environment,
                                     option_is_secret(i) ? "(redacted)"
                                                         : (const char *)value->text.data);
        }
    }
}

static void keep_first(void *context, const struct server_mistake *mistake)
{
    const struct first_mistake *first = context;
    if (first->text[0] != '\0') {
        return;
    }
    (void)snprintf(first->text, first->size, "%s", mistake->sentence);
    server_check_name_variables(first->options, mistake->concerns, first->text, first->size);
}

bool server_check_first(const struct options *options, char *error, size_t error_size)
{
    struct first_mistake first = {.options = options, .text = error, .size = error_size};
    error[0] = '\0';
    return server_check_options(options, keep_first, &first) == 0;
}
