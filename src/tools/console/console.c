#include "tools/console/console.h"

#include "base/base64.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "program/interrupt.h"
#include "protocol/http/browser_ports.h"
#include "protocol/resp/resp_client.h"
#include "tools/common/advice.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/console/desktop.h"
#include "tools/console/discovery.h"
#include "tools/console/relay.h"

#include <errno.h>
#include <stdlib.h>

enum {
    /* Pages keep their undo history in the storage of their origin, which includes the port. */
    DEFAULT_PORT = 7080,
    TURN_MS = 100, /* the resolution of all timeouts, and the delay of Ctrl-C and Enter */
    LINK_SIZE = 192,
};

static const char name[] = "console";

struct console {
    const struct options *options;
    struct cli_connection connection;
    struct kvapp_client *client; /* owns the event loop and the TLS settings */
    struct wires wires;
    struct upstreams upstreams;
    struct discovery discovery;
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

/* ---- startup ---- */

static int report_client_error(enum exit_status exit_status, int err, const char *detail)
{
    const char *advice = advice_for(err, detail, false);
    return tool_error(name, exit_status, "%s%s%s",
                      detail[0] == '\0' ? kvapp_err_sentence(err) : detail,
                      advice == NULL ? "" : "; ", advice == NULL ? "" : advice);
}

static bool is_interrupted(void *context)
{
    (void)context;
    return interrupt_pending();
}

/* Returns whether a member is available. */
static bool await_probes(struct console *console)
{
    struct upstreams *upstreams = &console->upstreams;
    upstreams_step(upstreams);
    while (upstreams_choose(upstreams, 0) == NULL && upstreams_are_pending(upstreams, 0) &&
           !interrupt_pending()) {
        run_turn(console);
        upstreams_step(upstreams);
    }
    return upstreams_choose(upstreams, 0) != NULL;
}

/* The native request checks TLS and the login, with the same messages as in `kvapp client`. */
static int reach_cluster(struct console *console)
{
    struct kvapp_client *client = console->client;
    struct kvapp_peers peers;
    const int err = kvapp_members(client, &peers);
    char detail[sizeof client->error];
    text_copy(detail, sizeof detail, slice_of_string(kvapp_client_error(client)));
    for (size_t i = 0; i < client->members.count; i++) {
        upstreams_configure(&console->upstreams, client->endpoints[i].connection.address);
    }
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
    discovery_take(&console->discovery, &peers);
    if (await_probes(console) || interrupt_pending()) {
        return EXIT_DONE;
    }
    struct buf sentence = {0};
    upstreams_explain(&console->upstreams, 0, &sentence);
    (void)tool_error(name, EXIT_NO_ANSWER, "%.*s", SHOWN(sentence));
    buf_done(&sentence);
    return EXIT_NO_ANSWER;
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
        discovery_step(&console->discovery);
        upstreams_step(&console->upstreams);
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
    upstreams_done(&console->upstreams);
    while (console->wires.count > 0) {
        run_turn(console);
    }
    buf_done(&console->routes.authorization);
}

static int run(struct console *console)
{
    struct kvapp_client *client = console->client;
    console->wires.io = client->loop->io;
    console->upstreams.wires = &console->wires;
    console->upstreams.tls = client->access->tls;
    console->upstreams.timeout_us = client->timeout_us;
    console->discovery = (struct discovery){.client = client, .upstreams = &console->upstreams};
    console->routes.upstreams = &console->upstreams;
    put_authorization(client->access, &console->routes.authorization);
    relays_init(&console->relays, &console->routes);
    interrupt_hold_all();
    kvapp_client_interrupt_when(client, is_interrupted, NULL);
    int exit_status = reach_cluster(console);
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
    free(console);
    return exit_status;
}
