/*
 * `kvapp server --probe`: requests a health page from the local server, for containers that have no
 * other HTTP client. The request needs no login, and the TLS certificate need not be verified:
 * nothing secret is sent, and the address is local.
 *
 * The address comes from the server's options. An image's health check cannot know the options that
 * follow `docker run IMAGE server`, so a probe without options reads the command line of the
 * container's first process.
 */
#include "tools/probe/probe.h"

#include "base/memory.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"
#include "server/server.h"
#include "tools/connection/resp_channel.h"
#include "tools/machine/machine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PROBE_YES = 0, PROBE_NO = 1, PROBE_USAGE = 2 };
enum { ANSWER_SIZE = 4096, TIMEOUT_MS = 3000, REASON_SIZE = 1024 };
enum { COMMAND_SIZE = 64 * 1024, WORDS_MAX = 512 };

static const char quit[] = "*1\r\n$4\r\nQUIT\r\n";
static const char quit_answer[] = "+OK\r\n";

struct question {
    struct kvapp_node_options options;
    struct node_config config;
    char address[ADDRESS_SIZE_MAX];
    char request[128];
};

/* ---- where to ask ---- */

/* The command line of process 1. */
struct first_command {
    char text[COMMAND_SIZE];
    struct slice words[WORDS_MAX];
};

static const char *environment(void *context, const char *name)
{
    (void)context;
    return getenv(name);
}

static bool has_own_options(const struct options *options)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (id != OPTION_PROBE && options_typed(options, id)) {
            return true;
        }
    }
    return false;
}

/* Returns false unless process 1 is a server, or has started one as `docker run --init` does:
 * "docker-init -- kvapp server". The options borrow from `command`. */
static bool read_first_options(struct first_command *command, struct options *ret_options)
{
    FILE *file = fopen("/proc/1/cmdline", "re");
    if (file == NULL) {
        return false;
    }
    const size_t size = fread(command->text, 1, COMMAND_SIZE - 1, file);
    (void)fclose(file);
    command->text[size] = '\0';
    size_t count = 0;
    bool follows_program = false;
    for (const char *word = command->text; word < command->text + size && count < WORDS_MAX;
         word += strlen(word) + 1) {
        if (follows_program) {
            command->words[count++] = slice_of_string(word);
        }
        follows_program = follows_program || strncmp(basename(word), "kvapp", 5) == 0;
    }
    char error[OPTIONS_ERROR_SIZE];
    const struct subcommand *subcommand = options_subcommand(command->words, count);
    return subcommand != NULL && subcommand->owner == OWNER_SERVER &&
           options_parse(command->words, count, environment, NULL, ret_options, error,
                         sizeof error) == 0;
}

/* Finds the address and the request from the options of the server. */
static bool make_question(const struct options *options, const char *page,
                          struct question *question)
{
    char error[OPTIONS_ERROR_SIZE];
    kvapp_node_options_init(&question->options);
    if (server_options_fill(options, &question->options, error, sizeof error) != 0 ||
        node_config_init(&question->options, &question->config, error, sizeof error) != 0) {
        (void)fprintf(stderr, "kvapp server: %s\n", error);
        return false;
    }
    /* Without HTTP, any answer at the port for clients shows that the server lives. QUIT needs no
     * login. */
    if (question->options.http_host == NULL && strcmp(page, "live") == 0) {
        (void)snprintf(question->address, sizeof question->address, "%s",
                       question->config.client_listen);
        memcpy(question->request, quit, sizeof quit);
        return true;
    }
    if (question->options.http_host == NULL) {
        (void)fputs("kvapp server: --probe needs the HTTP port, which --http-port 0 disables\n",
                    stderr);
        return false;
    }
    const char *listen = strrchr(question->config.listen, ':') + 1;
    const uint32_t port = question->options.http_port != 0
                              ? question->options.http_port
                              : (uint32_t)strtoul(listen, NULL, 10) + HTTP_PORT_OFFSET;
    address_join(slice_of_string(question->config.monitoring_host), port, question->address);
    (void)snprintf(question->request, sizeof question->request,
                   "GET /health/%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", page);
    return true;
}

/* ---- asking ---- */

/* "All addresses" means a loopback address here. That of IPv6 is missing in many containers. */
static bool connect_to(struct channel *channel, const char *address)
{
    if (channel_connect(channel, address)) {
        return true;
    }
    char ipv4[ADDRESS_SIZE_MAX];
    (void)snprintf(ipv4, sizeof ipv4, "127.0.0.1%s", strrchr(address, ':'));
    return strncmp(address, "[::]:", 5) == 0 && channel_connect(channel, ipv4);
}

/* A server that requires certificates of clients takes its own one. If the probe cannot read that,
 * it tries without. Naming a CA file only saves the time to load the system's CAs. */
static struct io_tls *make_tls(struct io *io, const struct kvapp_node_options *options)
{
    const struct io_tls_options own = {.certificate = options->tls_certificate,
                                       .key = options->tls_key,
                                       .authorities = options->tls_certificate};
    char reason[REASON_SIZE];
    struct io_tls *tls = NULL;
    if (io_tls_new(io, &own, reason, sizeof reason, &tls) == 0 ||
        io_tls_new(io, &(struct io_tls_options){0}, reason, sizeof reason, &tls) == 0) {
        io_tls_skip_verification(tls);
    }
    return tls;
}

/* Reads until the server closes the connection. Returns false if nobody accepts it. */
static bool exchange(struct io *io, const struct question *question, bool by_tls,
                     char answer[ANSWER_SIZE])
{
    struct io_tls *tls = by_tls ? make_tls(io, &question->options) : NULL;
    struct channel channel = {.io = io, .tls = tls, .timeout_ms = TIMEOUT_MS};
    const bool is_connected = connect_to(&channel, question->address);
    const uint64_t since_us = io_clock_us(io);
    buf_append_slice(&channel.out, slice_of_string(question->request));
    for (bool reads = is_connected; reads && channel.in.size < ANSWER_SIZE;) {
        reads = channel_wait(&channel, since_us);
    }
    (void)snprintf(answer, ANSWER_SIZE, "%.*s", SHOWN(channel.in));
    channel_close(&channel);
    io_tls_free(tls);
    return is_connected;
}

/* Whether the server has taken the request. It refuses a plain one if it requires TLS. */
static bool is_understood(const char *answer)
{
    return strcmp(answer, quit_answer) == 0 || strncmp(answer, "HTTP/1.1 200 ", 13) == 0 ||
           strncmp(answer, "HTTP/1.1 503 ", 13) == 0;
}

static int ask(struct io *io, const struct options *options, const char *page)
{
    struct question question = {0};
    char answer[ANSWER_SIZE];
    if (!make_question(options, page, &question)) {
        return PROBE_USAGE;
    }
    const bool by_tls = question.options.tls == KVAPP_TLS_REQUIRE;
    const char *address = question.address;
    if (!exchange(io, &question, by_tls, answer)) {
        (void)fprintf(stderr, "no server is reachable at %s\n", address);
        return PROBE_NO;
    }
    /* CONFIG SET may have changed the option tls since the start. */
    char other[ANSWER_SIZE];
    if (!is_understood(answer) && exchange(io, &question, !by_tls, other) && is_understood(other)) {
        memcpy(answer, other, sizeof other);
    }
    if (strcmp(answer, quit_answer) == 0) {
        (void)puts("ok");
        return PROBE_YES;
    }
    const char *body = strstr(answer, "\r\n\r\n");
    if (body == NULL) {
        (void)fprintf(stderr, "the server at %s accepts connections, but does not respond\n",
                      address);
        return PROBE_NO;
    }
    (void)fputs(body + 4, stdout);
    return strncmp(answer, "HTTP/1.1 200 ", 13) == 0 ? PROBE_YES : PROBE_NO;
}

enum probe_access probe_access(struct io *io, const struct options *options)
{
    struct question question = {0};
    char answer[ANSWER_SIZE];
    if (!make_question(options, "live", &question)) {
        return PROBE_ACCESS_UNKNOWN;
    }
    memcpy(question.address, question.config.client_listen, sizeof question.address);
    (void)snprintf(question.request, sizeof question.request, "*1\r\n$4\r\nPING\r\n%s", quit);
    (void)exchange(io, &question, question.options.tls == KVAPP_TLS_REQUIRE, answer);
    const struct slice reply = slice_of_string(answer);
    if (slice_has_prefix(reply, slice_of_string("+PONG")) ||
        slice_has_prefix(reply, slice_of_string("-NOPERM")) ||
        slice_has_prefix(reply, slice_of_string("-DENIED"))) {
        return PROBE_ACCESS_OPEN;
    }
    return slice_has_prefix(reply, slice_of_string("-NOAUTH")) ? PROBE_ACCESS_LOGIN
                                                               : PROBE_ACCESS_UNKNOWN;
}

/* The check must pass for all servers of a machine, or `leader` for any of them. Without members,
 * a machine is only live: a restart would not help it. */
static int ask_all(struct io *io, const struct options *options, const char *page)
{
    struct machine *machine = machine_load(options);
    if (machine == NULL) {
        return ask(io, options, page);
    }
    int best = PROBE_USAGE;
    int worst = PROBE_YES;
    size_t count = 0;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (machine_selects(machine, shard)) {
            struct options own;
            machine_member_options(machine, shard, &own);
            const int status = ask(io, &own, page);
            options_done(&own);
            best = status < best ? status : best;
            worst = status > worst ? status : worst;
            count++;
        }
    }
    machine_free(machine);
    if (count == 0) {
        (void)puts("the cluster has assigned no such member to this machine");
        return strcmp(page, "live") == 0 ? PROBE_YES : PROBE_NO;
    }
    return strcmp(page, "leader") == 0 ? best : worst;
}

int probe_main(const struct options *options)
{
    static const char *const pages[] = {"live", "ready", "leader",
                                        "voter"}; /* as --probe names them */
    const char *page = pages[options_number(options, OPTION_PROBE)];
    char reason[REASON_SIZE];
    struct io *io = NULL;
    if (io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &io) != 0) {
        (void)fprintf(stderr, "kvapp server: %s\n", reason);
        return PROBE_NO;
    }
    struct first_command *command = memory_new(1, sizeof *command);
    struct options first;
    const bool asks_first = !has_own_options(options) && read_first_options(command, &first);
    const int status = ask_all(io, asks_first ? &first : options, page);
    if (asks_first) {
        options_done(&first);
    }
    free(command);
    io_free(io);
    return status;
}
