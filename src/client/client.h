/*
 * The internals of the client library. README.md has its invariants.
 */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "base/address_list.h"
#include "base/fixed_text.h"
#include "client/access.h"
#include "client/connection.h"
#include "client/loop.h"
#include "client/requests.h"
#include "client/route.h"
#include "client/session.h"
#include "client/shards.h"
#include "kvapp/client.h"

enum {
    LEARNED_MAX = MEMBERS_MAX, /* servers learned from the cluster, not configured */
    ENDPOINTS_MAX = MEMBERS_MAX + LEARNED_MAX,
    OUT_SIZE_MAX = 1024 * 1024, /* no more requests are added to a send of this size */
};

/* A server that the client knows. */
struct endpoint {
    struct kvapp_client *client;
    struct connection connection;
    uint64_t id;           /* from the list of members or from the server itself; 0: unknown */
    struct list sent;      /* requests without a reply, oldest first */
    bool closed_by_client; /* the client closed the connection because the server was silent */
    bool is_logging_in;    /* the connection is open, but not ready for requests */
    bool reconnects;       /* the client closed an idle connection to open a new one */

    /* What the client waits for: a request id, AWAITS_CONNECTION, or 0 for nothing. */
    uint64_t awaited_id;
    uint64_t awaited_since_us;
    uint64_t silent_since_us; /* nothing was received since this request; 0: no reply is missing */

    bool is_witness;    /* according to its last status */
    bool status_wanted; /* ask for the status with the next send */
    uint64_t status_id; /* id of the status request without a reply; 0: none */
    int status_refusal; /* why the status request was refused; 0: it was not */
};

/* A blocking call of kvapp_status. */
struct status_call {
    struct kvapp_member *members;
    bool waiting[MEMBERS_MAX];
};

struct kvapp_client {
    struct loop *loop;
    struct access *access;
    struct loop_user user;
    struct io_timer timer; /* for the next timeout */
    uint64_t timer_us;     /* UINT64_MAX: not set */
    uint64_t timeout_us;
    uint32_t port_offset;
    uint8_t database; /* of the blocking calls for keys: client_select */
    bool no_session;
    bool stopping;
    kvapp_step_fn on_step; /* gets the steps of each request; NULL: nothing is traced */
    void *step_context;
    bool (*interrupted)(void *context); /* NULL: a blocking call cannot be interrupted */
    void *interrupted_context;
    struct address_list members;
    struct endpoint endpoints[ENDPOINTS_MAX]; /* `members` in their order, then learned servers */
    size_t endpoint_count;
    size_t learned_next; /* the learned server that is replaced next */

    enum kvapp_reads reads; /* for reads that do not state their consistency */
    struct route routes[ROUTES];
    uint64_t resume_at_us[ROUTES]; /* the end of the pause before the next send on a route */
    struct session session;
    struct pending_request *opening; /* the request for a session; NULL: none */
    struct requests requests;
    struct list rejected; /* invalid requests, which fail without being sent */
    struct list parked;   /* requests that wait for a stranded write: shards.h */
    bool has_stranded_write;

    uint8_t addressed;            /* 1 plus the option `shard`, or 0 */
    struct client_shards *shards; /* NULL: the client knows of no shards */
    struct kvapp_client *parent;  /* whose `shards` have this client; or NULL */

    uint64_t status_ids;
    uint64_t next_probe_us; /* when other servers may be asked again about a silent leader */
    struct status_call *status_call;

    char user_name[257]; /* as reported by a server; empty: unknown */
    struct buf reply;    /* the data that the last blocking call returned */
    char error[1024];
    char last_problem[512];              /* why the last request got no final reply yet */
    const struct endpoint *named_leader; /* if `last_problem` is a redirect: its target, or NULL */
};

/* ---- client.c ---- */

/* Like kvapp_client_new, but on an io that the caller owns. If `io` is NULL, the client makes an io
 * of its own. */
int client_new_on(struct io *io, const struct kvapp_client_options *options,
                  struct kvapp_client **ret_client);

/* Formats the text that kvapp_client_error returns. */
__attribute__((format(printf, 2, 3))) void client_explain(struct kvapp_client *client,
                                                          const char *format, ...);

/* Explains an error, and evaluates to `status`. */
#define CLIENT_EXPLAINED(status, client, ...) (client_explain(client, __VA_ARGS__), (status))

/* Explains why a turn of the loop failed. */
void client_explain_loop(struct kvapp_client *client);

/* Sends `command`, or `admin` if it is not NULL, and waits for the reply. The reply's data are
 * borrowed until the next call. For `admin` they are the payload of the AdminResponse. */
int client_call(struct kvapp_client *client, const struct command *command,
                const struct admin_request *admin, struct kvapp_reply *ret_reply);

/* Whether a command has a value or elements that are too large for a log entry: upload.c. */
bool client_needs_upload(const struct command *command);

/* As client_call, for such a command. */
int client_upload(struct kvapp_client *client, const struct command *command,
                  struct kvapp_reply *ret_reply);

/* Takes the data of the last reply out of the client. The arguments of the next call may point to
 * them, for example to put a value under another key, so the caller frees them after that call. */
struct buf client_take_last_reply(struct kvapp_client *client);

/* Runs one turn for a blocking call. If the turn fails or the application interrupts the call, all
 * requests fail. */
void client_wait(struct kvapp_client *client);

/* Handles everything that arrived since the last turn. The client then notices closed connections
 * before it sends a write, whose outcome would be unknown if it could not be sent again. */
void client_process_received(struct kvapp_client *client);

/* Queues a read with this consistency. `done` is called in a later turn; until then, what `command`
 * borrows must stay in place. */
struct pending_request *client_submit_read(struct kvapp_client *client,
                                           const struct command *command, enum kvapp_reads reads,
                                           request_done_fn done, void *context);

/* Queues a request that has no command. The caller sets `admin`, `config`, `log`, `backup` or
 * `asks_activity` in the result. To the rest of the client it looks like a get: safe to repeat, and
 * without a session. */
struct pending_request *client_submit_request(struct kvapp_client *client, request_done_fn done,
                                              void *context);

/* A request that the caller waits for. It is the context of the callback blocking_call_done. */
struct blocking_call {
    struct kvapp_client *client;
    struct kvapp_reply reply; /* Its data is valid until the client's next call. */
    bool finished;
};

void blocking_call_done(void *context, const struct kvapp_reply *reply);
/* Returns the status of the reply. */
int blocking_call_await(struct blocking_call *call);

/* Queues the request for a session. `done` gets the client as its context. */
void client_open_session(struct kvapp_client *client, request_done_fn done);

/* ---- words.c ---- */

struct rendering;

/* Appends the result of a command whose row has `render` to `result`. Supplies the rendering's
 * sink. */
void client_render(struct rendering *rendering, struct buf *result);

/* Takes over `result` as the data of the reply. */
void client_set_result(struct kvapp_client *client, struct buf *result, struct kvapp_reply *reply);

/* ---- endpoints.c ---- */

/* Returns the endpoint with this address and adds it if it is new. Returns NULL if there is no room
 * for it at the moment. */
struct endpoint *endpoint_at(struct kvapp_client *client, const char *address, uint64_t id);

/* Remembers the members in a reply as servers that can be asked later. */
void endpoints_add_members(struct kvapp_client *client, const struct raft_membership *membership);

/* Stores why a server did not serve a request, for the explanation of a later timeout. */
void endpoint_note_problem(struct endpoint *endpoint, const char *what, struct slice text);

/* Forgets that problem: a server has served a request. */
void endpoint_forget_problem(struct endpoint *endpoint);

/* Closes the connection, unless a request is waiting for its reply. This does not count as a
 * failure, and the next request opens a new connection. */
void endpoint_reconnect(struct endpoint *endpoint, const char *reason);

/* Explains that no server could be reached, with the reason for each address. */
void endpoint_explain_unreachable(struct kvapp_client *client);

/* Explains a timeout: which server the client tried last, and what happened. */
void endpoint_explain_timeout(struct kvapp_client *client);

/* ---- replies.c ---- */

extern const char client_read_only_remedy[]; /* explains KV_ERR_READ_ONLY */

void endpoint_init(struct endpoint *endpoint, struct kvapp_client *client, const char *address,
                   uint64_t id);

/* Returns the endpoint to which a route currently sends. */
static inline struct endpoint *client_route_endpoint(struct kvapp_client *client,
                                                     enum route_kind route)
{
    return &client->endpoints[client->routes[route].target];
}

static inline bool endpoint_is_target(const struct endpoint *endpoint, enum route_kind route)
{
    return endpoint == client_route_endpoint(endpoint->client, route);
}

static inline struct endpoint *client_leader_endpoint(struct kvapp_client *client)
{
    return client_route_endpoint(client, ROUTE_LEADER);
}

/* Pauses the route or fails its waiting requests, as route.c decided. */
void client_apply_decision(struct kvapp_client *client, enum route_kind route,
                           struct route_decision decision);

/* Returns a server's reply as the application sees it. Its data are borrowed. */
struct kvapp_reply client_reply_of(const struct reply *from);

/* Removes the request, then calls its `done`. */
void client_finish(struct kvapp_client *client, struct pending_request *pending,
                   const struct kvapp_reply *reply);

/* Ends a request without a reply: with KV_ERR_OUTCOME_UNKNOWN if it is a write that a server may
 * have received, else with `status`. */
void client_fail(struct kvapp_client *client, struct pending_request *pending, int status);

/* Fails all requests that exist now. */
void client_fail_all(struct kvapp_client *client, int status);

/* Fails the requests that wait on a route. Requests that were sent continue: their server may only
 * be slow. */
void client_fail_waiting(struct kvapp_client *client, enum route_kind route, int status);

/* Handles a request whose server may have executed it but will not reply: queues it again if that
 * is safe, else fails it. */
void client_retry_or_fail(struct kvapp_client *client, struct pending_request *pending);

/* ---- send.c ---- */

/* Returns 0, or the error of a request that must not be sent. */
int client_check_request(const struct kvapp_client *client, const struct pending_request *pending);

/* Sends everything that can be sent. It is the `send` of a loop_user. */
void client_send(struct loop_user *user);

/* Returns true if client_send has something to do. */
bool client_can_send(struct kvapp_client *client);

/* ---- timeouts.c ---- */

/* Fails requests that have timed out, closes silent connections and sets the timer. It is the
 * `check_timeouts` of a loop_user. */
void client_check_timeouts(struct loop_user *user);

/* Returns true if the leader has been silent for long enough to follow another server that says
 * that it leads. */
bool client_leader_is_silent(struct kvapp_client *client);

/* ---- admin.c ---- */

/* Handles an AdminResponse. Returns 0 or KV_ERR_MALFORMED. */
int admin_received(struct endpoint *endpoint, struct slice payload);

/* Returns the membership in a response. */
struct kvapp_peers admin_peers_of(const struct admin_response *response);

/* Makes a client that knows only the server with this address, so no other one gets its requests.
 * It shares the loop of `client`, which explains an error. */
int client_new_for_server(struct kvapp_client *client, const char *address,
                          struct kvapp_client **ret_client);

/* ---- login.c ---- */

/* Sends the login on a new connection, if there is one. */
void login_begin(struct endpoint *endpoint);
/* Handles the reply to the login. Returns 0 or the error that closes the connection. */
int login_received(struct endpoint *endpoint, const struct client_response *response);
/* Call it when the server has refused a request for lack of a login. */
void login_was_missing(struct endpoint *endpoint);
/* Writes "requires a login" or "refuses the login as USER", to follow a server's address. */
void login_describe_denial(const struct access *access, char *text, size_t text_size);

/* ---- config.c ---- */

/* Handles a ConfigResponse. Returns 0 or KV_ERR_MALFORMED. */
int config_received(struct endpoint *endpoint, struct slice payload);

/* ---- activity.c ---- */

/* Handles an ActivityResponse. Returns 0 or KV_ERR_MALFORMED. */
int activity_received(struct endpoint *endpoint, struct slice payload);

/* ---- status.c ---- */

/* Appends a StatusRequest to the connection's `out`. */
void status_ask(struct endpoint *endpoint);
/* Handles a StatusResponse. Returns 0 or KV_ERR_MALFORMED. */
int status_received(struct endpoint *endpoint, struct slice payload);
/* Notes that the endpoint will not reply to its StatusRequest. */
void status_unreachable(struct endpoint *endpoint);

/* ---- log.c ---- */

/* Handles a LogResponse. Returns 0 or KV_ERR_MALFORMED. */
int log_received(struct endpoint *endpoint, struct slice payload);

/* ---- backup.c ---- */

/* Handles a BackupResponse. Returns 0 or KV_ERR_MALFORMED. */
int backup_received(struct endpoint *endpoint, struct slice payload);

#endif
