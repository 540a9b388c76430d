#include "console/proxy/console.h"

#include "base/base64.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "client/client.h"
#include "config/program/interrupt.h"
#include "console/proxy/relay.h"
#include "console/proxy/upstreams.h"
#include "redis/state/resp/resp_client.h"
#include "tools/common/advice.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "wire/http/http_server.h"
#include "wire/native_frames/admin.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    /* Pages keep their undo history in the storage of their origin, which includes the port. */
    DEFAULT_PORT = 7080,
    TURN_MS = 100, /* the resolution of all timeouts, and the delay of Ctrl-C and Enter */
    LINK_SIZE = 192,
    REFRESH_US = 2 * 1000 * 1000, /* of the directory of the shards */
};

static const char name[] = "console";

/* The owner sets the first two fields, and zeroes the others. The struct must outlive the client,
 * which ends a pending request when it is freed. */
struct discovery {
    struct kvapp_client *client;
    struct upstreams *upstreams;

    struct admin_request request;
    bool is_asking;
    bool lacks_leader; /* The server that replied last may be cut off from the others. */
    bool is_denied;    /* Retries would count as password guesses, so polling has stopped. */
    uint64_t due_us;
    uint64_t index; /* of the newest membership so far */
};

/* A zeroed struct is ready for use. */
struct desktop {
    pid_t opener; /* the process that opens the link; 0: none is running */
    bool has_input_ended;
};

/* The cluster, or one of its shards. */
struct target {
    struct upstreams upstreams;
    struct discovery discovery;
};

struct console {
    const struct options *options;
    struct cli_connection connection;
    struct kvapp_client *client; /* owns the event loop and the TLS settings */
    struct wires wires;
    struct target *targets[SHARDS_MAX + 1]; /* in the order in which they were found */
    size_t target_count;
    uint64_t refresh_us;
    struct routes routes;
    struct relays relays;
    struct io_listener *listener;
    struct desktop desktop;
};

static void run_turn(struct console *console)
{
    const int err = loop_turn(console->client->loop, TURN_MS);
    CHECK(err == 0);
}

/* ---- polling the membership ---- */

/* Polls the cluster's membership with the native client, which needs no permission for that. */

enum { PERIOD_US = 2 * 1000 * 1000 };

/* Passes a membership on to `upstreams`, unless it is outdated. */
static void discovery_take(struct discovery *discovery, const struct kvapp_peers *peers)
{
    struct listed_upstream list[MEMBERS_MAX];
    size_t count = 0;
    discovery->lacks_leader = peers->leader == 0;
    if (peers->count == 0 || peers->index < discovery->index) {
        return;
    }
    for (const struct kvapp_peer *peer = peers->at; peer < peers->at + peers->count; peer++) {
        list[count] = (struct listed_upstream){.id = peer->id, .is_witness = peer->witness};
        count += address_add_port(peer->address, discovery->client->port_offset,
                                  list[count].address) == 0;
    }
    discovery->index = peers->index;
    upstreams_set(discovery->upstreams, list, count);
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct discovery *discovery = context;
    struct admin_response response;
    discovery->is_asking = false;
    discovery->due_us = io_now_us(discovery->client->loop->io) + PERIOD_US;
    if (reply->status == KV_ERR_LOGIN) {
        discovery->is_denied = true;
        (void)fprintf(stderr, "kvapp console: %s; restart it with valid credentials\n",
                      kvapp_client_error(discovery->client));
    } else if (reply->status == 0 &&
               admin_response_decode(slice_of(reply->data, reply->size), &response) == 0) {
        const struct kvapp_peers peers = admin_peers_of(&response);
        discovery_take(discovery, &peers);
    }
}

/* Sends the next request if it is due. Call it after each turn of the event loop. */
static void discovery_step(struct discovery *discovery)
{
    struct kvapp_client *client = discovery->client;
    if (discovery->is_asking || discovery->is_denied ||
        io_now_us(client->loop->io) < discovery->due_us) {
        return;
    }
    if (discovery->lacks_leader) {
        client_apply_decision(client, ROUTE_LEADER, route_no_leader(&client->routes[ROUTE_LEADER]));
    }
    discovery->is_asking = true;
    discovery->request = (struct admin_request){.verb = ADMIN_LIST};
    client_submit_request(client, on_reply, discovery)->admin = &discovery->request;
}

/* ---- startup ---- */

static int report_client_error(enum exit_status exit_status, int err, const char *detail)
{
    const char *advice = advice_for(err, detail, false);
    return tool_error(name, exit_status, "%s%s%s",
                      detail[0] == '\0' ? kvapp_err_sentence(err) : detail,
                      advice == NULL ? "" : "; ", advice == NULL ? "" : advice);
}

static bool is_interrupted(void *)
{
    return interrupt_pending();
}

static struct target *add_target(struct console *console, struct kvapp_client *client)
{
    struct target *target = memory_new(1, sizeof *target);
    target->upstreams.wires = &console->wires;
    target->upstreams.tls = console->client->access->tls;
    target->upstreams.timeout_us = client->timeout_us;
    target->discovery = (struct discovery){.client = client, .upstreams = &target->upstreams};
    for (size_t i = 0; i < client->members.count; i++) {
        upstreams_configure(&target->upstreams, client->endpoints[i].connection.address);
    }
    console->targets[console->target_count++] = target;
    return target;
}

/* Returns whether a member of the first target is available. */
static bool await_probes(struct console *console)
{
    struct upstreams *upstreams = console->routes.upstreams;
    upstreams_step(upstreams);
    while (upstreams_choose(upstreams, 0) == NULL && upstreams_are_pending(upstreams, 0) &&
           !interrupt_pending()) {
        run_turn(console);
        upstreams_step(upstreams);
    }
    return upstreams_choose(upstreams, 0) != NULL;
}

/* Asks the shards of --cluster in turn, since any one is enough to start. Returns the result of the
 * last attempt, and its client. */
static int list_members(struct console *console, struct kvapp_client **ret_client,
                        struct kvapp_peers *ret_peers)
{
    const struct kvapp_client_options *options = &console->connection.options;
    const size_t count = options->has_shard ? 1 : address_list_count_shards(options->cluster);
    *ret_client = console->client;
    int err = kvapp_members(console->client, ret_peers);
    for (uint32_t shard = 1;
         shard < count && err != 0 && err != KV_ERR_LOGIN && !interrupt_pending(); shard++) {
        err = kvapp_shard_client(console->client, shard, ret_client);
        err = err != 0 ? err : kvapp_members(*ret_client, ret_peers);
    }
    return err;
}

/* The native request checks TLS and the login, with the same messages as in `kvapp client`. */
static int reach_cluster(struct console *console)
{
    struct kvapp_client *client = NULL;
    struct kvapp_peers peers;
    const int err = list_members(console, &client, &peers);
    char detail[sizeof client->error];
    text_copy(detail, sizeof detail, slice_of_string(kvapp_client_error(console->client)));
    struct target *target = add_target(console, client);
    console->routes.upstreams = &target->upstreams;
    relays_init(&console->relays, &console->routes);
    if (err != 0) {
        /* A server that accepts no more clients still serves the console. */
        const bool may_be_full = err == KV_ERR_CONNECTION && advice_for(0, detail, false) == NULL;
        if (may_be_full && await_probes(console)) {
            (void)fputs("Note: the login could not be checked; the servers may have too many "
                        "clients\n",
                        stderr);
            return EXIT_DONE;
        }
        return interrupt_pending() ? EXIT_DONE : report_client_error(EXIT_NO_ANSWER, err, detail);
    }
    /* The configured servers come first, because the first response identifies the cluster. */
    (void)await_probes(console);
    discovery_take(&target->discovery, &peers);
    if (await_probes(console) || interrupt_pending()) {
        return EXIT_DONE;
    }
    struct buf sentence = {0};
    upstreams_explain(&target->upstreams, 0, &sentence);
    (void)tool_error(name, EXIT_NO_ANSWER, "%.*s", SHOWN(sentence));
    buf_done(&sentence);
    return EXIT_NO_ANSWER;
}

/* A shard that is down now is used as soon as it is up. */
static void add_shards(struct console *console, size_t count)
{
    struct routes *routes = &console->routes;
    if (routes->upstreams->shard < SHARDS_MAX) {
        routes->shards[routes->upstreams->shard] = routes->upstreams;
    }
    for (; routes->shard_count < count; routes->shard_count++) {
        const uint32_t shard = (uint32_t)routes->shard_count;
        struct kvapp_client *client = NULL;
        if (routes->shards[shard] != NULL) {
            continue;
        }
        if (kvapp_shard_client(console->client, shard, &client) != 0) {
            (void)fprintf(stderr, "Note: %s\n", kvapp_client_error(console->client));
            continue;
        }
        routes->shards[shard] = &add_target(console, client)->upstreams;
        routes->shards[shard]->is_shard = true;
        routes->shards[shard]->shard = shard;
    }
}

static void add_other_shards(struct console *console)
{
    uint32_t count = 0;
    if (kvapp_shard_count(console->client, &count) != 0) {
        (void)fprintf(stderr, "Note: only shard %u is available: %s\n",
                      console->routes.upstreams->shard, kvapp_client_error(console->client));
    }
    add_shards(console, count);
}

/* Splits add shards while the console runs. A cluster without shards is asked only when a browser
 * loads a page. */
static void follow_splits(struct console *console)
{
    const struct client_shards *shards = console->client->shards;
    const uint64_t now_us = io_now_us(console->wires.io);
    if (now_us >= console->refresh_us && !console->targets[0]->discovery.is_denied &&
        (console->routes.upstreams->is_shard || console->routes.has_served_page)) {
        console->routes.has_served_page = false;
        console->refresh_us = now_us + REFRESH_US;
        client_refresh_directory(console->client);
    }
    if (shards != NULL && shards->is_confirmed && shards->directory->count > 1) {
        console->routes.upstreams->is_shard = true;
        add_shards(console, shards->directory->count);
    }
}

static int listen_on(struct console *console, uint64_t port)
{
    char text[32];
    struct io_address address;
    (void)snprintf(text, sizeof text, "127.0.0.1:%u", (unsigned)port);
    const int err = io_address_parse(text, &address);
    CHECK(err == 0);
    return io_listen(console->wires.io, &address, &console->relays.accept, &console->listener);
}

static int start_listening(struct console *console)
{
    const bool is_given = options_given(console->options, OPTION_PORT);
    const uint64_t port = is_given ? options_number(console->options, OPTION_PORT) : DEFAULT_PORT;
    int err = listen_on(console, port);
    if (err == -EADDRINUSE && !is_given) {
        (void)fprintf(stderr,
                      "Note: port %d is in use. The browser keeps a separate undo history for each "
                      "port\n",
                      DEFAULT_PORT);
        err = listen_on(console, 0);
    }
    if (err != 0) {
        return tool_error(name, EXIT_FAILED,
                          "cannot listen on 127.0.0.1:%u: %s; choose another port with --port",
                          (unsigned)port, io_error_sentence(err));
    }
    console->routes.gate.port = io_listener_port(console->listener);
    return EXIT_DONE;
}

/* Without a user name, the servers go by the client certificate, or use the default user. */
static void put_authorization(const struct access *access, struct buf *out)
{
    if (access->user[0] == '\0') {
        return;
    }
    struct buf login = {0};
    buf_print(&login, "%s:%s", access->user, access->password);
    buf_print(out, "Authorization: Basic ");
    base64_encode(buf_slice(&login), out);
    buf_print(out, "\r\n");
    buf_done(&login);
}

/* ---- the desktop ---- */

/* The administrator's terminal and browser. */

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && value[0] != '\0';
}

/* Opens the link if the program runs at a terminal with a display. A failure is not reported,
 * because the link has been printed. */
static void desktop_open_browser(struct desktop *desktop, const char *link)
{
    if (!isatty(STDOUT_FILENO) || (!is_set("DISPLAY") && !is_set("WAYLAND_DISPLAY"))) {
        return;
    }
    char program[] = "xdg-open";
    char *const arguments[] = {program, (char *)(uintptr_t)link, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t signals;
    (void)posix_spawn_file_actions_init(&files);
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++) {
        (void)posix_spawn_file_actions_addopen(&files, file, "/dev/null", O_RDWR, 0);
    }
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    /* In a process group of its own, the browser survives Ctrl-C. */
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    POSIX_SPAWN_SETPGROUP);
    if (posix_spawnp(&desktop->opener, program, &files, &attributes, arguments, environ) != 0) {
        desktop->opener = 0;
    }
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
}

/* Returns whether Enter was pressed since the last call. Does not wait. */
static bool desktop_poll(struct desktop *desktop)
{
    if (desktop->opener != 0 && waitpid(desktop->opener, NULL, WNOHANG) != 0) {
        desktop->opener = 0;
    }
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    if (desktop->has_input_ended || poll(&input, 1, 0) != 1) {
        return false;
    }
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    if (foreground > 0 && foreground != getpgrp()) {
        return false; /* A background job that reads from its terminal is stopped. */
    }
    char typed[256];
    const ssize_t size = read(STDIN_FILENO, typed, sizeof typed);
    desktop->has_input_ended = size <= 0;
    return size > 0 && memchr(typed, '\n', (size_t)size) != NULL;
}

/* ---- serving ---- */

static void print_link(struct console *console, char ret_link[LINK_SIZE])
{
    gate_new_link(&console->routes.gate, console->wires.io, ret_link, LINK_SIZE);
    (void)printf("\n    %s\n\n", ret_link);
}

static void serve(struct console *console)
{
    char link[LINK_SIZE];
    const char *user = console->client->user_name;
    (void)printf("The console is ready%s%s. Open this link, which works once:\n",
                 user[0] == '\0' ? "" : " for the user ", user);
    print_link(console, link);
    (void)printf("Press Enter for a new link, or Ctrl-C to stop.\n");
    (void)fflush(stdout);
    if (options_number(console->options, OPTION_NO_BROWSER) == 0) {
        desktop_open_browser(&console->desktop, link);
        console->routes.gate.is_token_exposed = console->desktop.opener != 0;
    }
    while (!interrupt_pending()) {
        run_turn(console);
        for (size_t i = 0; i < console->target_count; i++) {
            discovery_step(&console->targets[i]->discovery);
            upstreams_step(&console->targets[i]->upstreams);
        }
        follow_splits(console);
        relays_step(&console->relays);
        if (desktop_poll(&console->desktop)) {
            print_link(console, link);
            (void)fflush(stdout);
        }
    }
}

/* The listener closes first, so that a browser cannot resend a request that it loses here. */
static void stop(struct console *console)
{
    if (console->listener != NULL) {
        io_listener_close(console->wires.io, console->listener);
    }
    relays_done(&console->relays);
    client_fail_all(console->client, KV_ERR_STOPPED);
    for (size_t i = 0; i < console->target_count; i++) {
        upstreams_done(&console->targets[i]->upstreams);
    }
    while (console->wires.count > 0) {
        run_turn(console);
    }
    buf_done(&console->routes.authorization);
}

static int run(struct console *console)
{
    struct kvapp_client *client = console->client;
    console->wires.io = client->loop->io;
    put_authorization(client->access, &console->routes.authorization);
    interrupt_hold_all();
    kvapp_client_interrupt_when(client, is_interrupted, NULL);
    int exit_status = reach_cluster(console);
    if (exit_status == EXIT_DONE && console->routes.upstreams->is_shard) {
        add_other_shards(console);
    }
    if (exit_status == EXIT_DONE && !interrupt_pending()) {
        exit_status = start_listening(console);
    }
    if (console->listener != NULL) {
        serve(console);
    }
    stop(console);
    return exit_status;
}

int console_main(const struct options *options)
{
    const uint64_t port = options_number(options, OPTION_PORT);
    const char *user = options_string(options, OPTION_USER);
    if (browsers_refuse_port((uint32_t)port)) {
        return tool_error(name, EXIT_USAGE,
                          "browsers block port %u; choose another one, or omit --port",
                          (unsigned)port);
    }
    if (user != NULL && strchr(user, ':') != NULL) {
        return tool_error(name, EXIT_USAGE,
                          "HTTP cannot log in a user whose name has a colon; use another user, or "
                          "a client certificate without --user");
    }
    struct console *console = memory_new(1, sizeof *console);
    struct cli_connection *connection = &console->connection;
    console->options = options;
    int exit_status;
    if (cli_connection_init(connection, options)) {
        connection->options.no_session = true;
        const int err = kvapp_client_new(&connection->options, &console->client);
        exit_status =
            err == 0 ? run(console) : report_client_error(EXIT_USAGE, err, connection->reason);
    } else {
        exit_status = tool_error(name, EXIT_USAGE, "%s", connection->reason);
    }
    kvapp_client_free(console->client);
    for (size_t i = 0; i < console->target_count; i++) {
        free(console->targets[i]);
    }
    free(console);
    return exit_status;
}
