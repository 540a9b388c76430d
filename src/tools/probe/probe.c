/*
 * `kvapp server --probe`: asks a health page of the server that runs here, for containers, which
 * have no other program. The question needs no login, and TLS has nothing to prove: nothing secret
 * is sent, and the address is one of this machine.
 *
 * The options of the server say where to ask. The health check of an image cannot know those that
 * follow `docker run IMAGE server`, so a probe without options takes the command line of the
 * container's first process.
 */
#include "tools/probe/probe.h"

#include "base/memory.h"
#include "config/options.h"
#include "server/options.h"
#include "server/process/server.h"
#include "server/server.h"

#include <netdb.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PROBE_YES = 0, PROBE_NO = 1, PROBE_USAGE = 2 };
enum { ANSWER_SIZE = 4096, WAIT_S = 3, PORT_SIZE = 12 };
enum { COMMAND_SIZE = 64 * 1024, WORDS_MAX = 512 };

static const char quit[] = "*1\r\n$4\r\nQUIT\r\n";
static const char quit_answer[] = "+OK\r\n";

struct question {
    struct kvapp_node_options options;
    struct node_config config;
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_SIZE];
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

/* Without HTTP, any answer at the port for clients shows that the server lives. QUIT needs no
 * login. */
static void use_client_port(struct question *question)
{
    const char *address = question->config.client_listen;
    const char *colon = strrchr(address, ':');
    const int bracket = address[0] == '[';
    (void)snprintf(question->host, sizeof question->host, "%.*s",
                   (int)(colon - address) - 2 * bracket, address + bracket);
    (void)snprintf(question->port, sizeof question->port, "%s", colon + 1);
    memcpy(question->request, quit, sizeof quit);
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
    if (question->options.http_host == NULL && strcmp(page, "live") == 0) {
        use_client_port(question);
        return true;
    }
    if (question->options.http_host == NULL) {
        (void)fputs("kvapp server: --probe needs the HTTP port, and --http-port 0 turns it off\n",
                    stderr);
        return false;
    }
    const char *listen = strrchr(question->config.listen, ':') + 1;
    const uint32_t port = question->options.http_port != 0
                              ? question->options.http_port
                              : (uint32_t)strtoul(listen, NULL, 10) + HTTP_PORT_OFFSET;
    (void)snprintf(question->port, sizeof question->port, "%u", port);
    (void)snprintf(question->host, sizeof question->host, "%s", question->config.monitoring_host);
    (void)snprintf(question->request, sizeof question->request,
                   "GET /health/%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", page);
    return true;
}

/* ---- asking ---- */

static int connect_to_host(const char *host, const char *port)
{
    const struct timeval wait = {.tv_sec = WAIT_S};
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    int file = -1;
    if (getaddrinfo(host, port, &hints, &found) != 0) {
        return -1;
    }
    for (const struct addrinfo *at = found; at != NULL && file < 0; at = at->ai_next) {
        file = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        (void)setsockopt(file, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
        (void)setsockopt(file, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
        if (file >= 0 && connect(file, at->ai_addr, at->ai_addrlen) != 0) {
            (void)close(file);
            file = -1;
        }
    }
    freeaddrinfo(found);
    return file;
}

/* "All addresses" means a loopback address here. That of IPv6 is missing in many containers. */
static int connect_to(const struct question *question)
{
    const int file = connect_to_host(question->host, question->port);
    return file < 0 && strcmp(question->host, "::") == 0
               ? connect_to_host("127.0.0.1", question->port)
               : file;
}

static size_t exchange_plain(int file, const char *request, char answer[ANSWER_SIZE])
{
    size_t size = 0;
    ssize_t got = send(file, request, strlen(request), MSG_NOSIGNAL);
    while (got > 0 && size < ANSWER_SIZE - 1) {
        got = read(file, answer + size, ANSWER_SIZE - 1 - size);
        size += got > 0 ? (size_t)got : 0;
    }
    return size;
}

/* A server that requires certificates of clients takes its own one. */
static size_t exchange_tls(const struct kvapp_node_options *options, int file, const char *request,
                           char answer[ANSWER_SIZE])
{
    const char *certificate = options->tls_certificate;
    const char *key = options->tls_key == NULL ? certificate : options->tls_key;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (certificate != NULL) {
        (void)SSL_CTX_use_certificate_chain_file(context, certificate);
        (void)SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM);
    }
    SSL *tls = SSL_new(context);
    size_t size = 0;
    size_t got = 0;
    if (SSL_set_fd(tls, file) == 1 && SSL_connect(tls) == 1 &&
        SSL_write(tls, request, (int)strlen(request)) > 0) {
        while (size < ANSWER_SIZE - 1 &&
               SSL_read_ex(tls, answer + size, ANSWER_SIZE - 1 - size, &got) == 1) {
            size += got;
        }
    }
    SSL_free(tls);
    SSL_CTX_free(context);
    return size;
}

/* Returns false if nobody accepts the connection. */
static bool exchange(const struct question *question, bool by_tls, char answer[ANSWER_SIZE])
{
    const int file = connect_to(question);
    if (file < 0) {
        return false;
    }
    const size_t size = by_tls ? exchange_tls(&question->options, file, question->request, answer)
                               : exchange_plain(file, question->request, answer);
    (void)close(file);
    answer[size] = '\0';
    return true;
}

/* Whether the server has taken the request. It refuses a plain one if it requires TLS. */
static bool is_understood(const char *answer)
{
    return strcmp(answer, quit_answer) == 0 || strncmp(answer, "HTTP/1.1 200 ", 13) == 0 ||
           strncmp(answer, "HTTP/1.1 503 ", 13) == 0;
}

static int ask(const struct options *options, const char *page)
{
    struct question question = {0};
    char answer[ANSWER_SIZE];
    if (!make_question(options, page, &question)) {
        return PROBE_USAGE;
    }
    const bool by_tls = question.options.tls == KVAPP_TLS_REQUIRE;
    char address[ADDRESS_SIZE_MAX + PORT_SIZE + 4];
    (void)snprintf(address, sizeof address,
                   strchr(question.host, ':') != NULL ? "[%s]:%s" : "%s:%s", question.host,
                   question.port);
    if (!exchange(&question, by_tls, answer)) {
        (void)fprintf(stderr, "no server answers at %s\n", address);
        return PROBE_NO;
    }
    /* CONFIG SET may have changed the option tls since the start. */
    char other[ANSWER_SIZE];
    if (!is_understood(answer) && exchange(&question, !by_tls, other) && is_understood(other)) {
        memcpy(answer, other, sizeof other);
    }
    if (strcmp(answer, quit_answer) == 0) {
        (void)puts("ok");
        return PROBE_YES;
    }
    const char *body = strstr(answer, "\r\n\r\n");
    if (body == NULL) {
        (void)fprintf(stderr, "the server at %s accepts connections, but does not answer\n",
                      address);
        return PROBE_NO;
    }
    (void)fputs(body + 4, stdout);
    return strncmp(answer, "HTTP/1.1 200 ", 13) == 0 ? PROBE_YES : PROBE_NO;
}

int probe_main(const struct options *options)
{
    static const char *const pages[] = {"live", "ready", "leader",
                                        "voter"}; /* as --probe names them */
    const char *page = pages[options_number(options, OPTION_PROBE)];
    struct first_command *command = memory_new(1, sizeof *command);
    struct options first;
    const bool asks_first = !has_own_options(options) && read_first_options(command, &first);
    const int status = ask(asks_first ? &first : options, page);
    if (asks_first) {
        options_done(&first);
    }
    free(command);
    return status;
}
