/* The state of the proxy, and what the files of this directory offer each other. */
#ifndef SHARDS_PROXY_INTERNAL_H
#define SHARDS_PROXY_INTERNAL_H

#include "io/virtual_stream.h"
#include "redis/execute.h"
#include "redis/state/resp/resp_scan.h"
#include "shards/internal.h"
#include "shards/proxy/proxy.h"
#include "wire/peer_frames/tunnel.h"

enum {
    SCRIPT_NAME_SIZE = 40, /* of a digest */
    POLL_MS = 5,           /* while something waits for a shard, or for a slow client */
    /* Tunnels add nothing to a link that has so many bytes to send. */
    LINK_BACKLOG_MAX = LIMIT(4 * 1024 * 1024, 16 * 1024),
};

/* This server's link to the leader of one shard, which may be its own. */
struct carrier {
    struct link *link; /* NULL: it waits until `retry_ms` */
    bool is_wanted;    /* since the first tunnel */
    bool is_ready;
    uint64_t leader; /* whom the link leads to */
    uint64_t retry_ms;
    uint64_t lost_ms;    /* since when it is not ready */
    struct list tunnels; /* all to that shard */
    struct list waiting; /* those that cannot send now */
    /* This log entry is seconds old, so all replies to blocking commands up to it have arrived. */
    uint64_t settled_index;
    uint64_t settling_index; /* the next one, */
    uint64_t settling_ms;    /* from this time on */
};

struct proxy {
    struct shard_server *server;
    uint64_t process; /* see struct shard_hello */
    struct carrier carriers[SHARDS_MAX];
    struct hash_table tunnels; /* the open ones, by id */
    struct list due_relays;
    struct list running_relays;
    uint64_t unblock_ms;   /* while the server stops: when to unblock its clients again */
    size_t mirrored_count; /* of the shards, when mirrors_step has last looked */
    bool had_direct_port;  /* at that time */

    size_t hosted_link_count; /* links that other servers have opened for tunnels */
    struct hash_table guests; /* by the id of their tunnel */
    struct list due_guests;
    struct list closing_guests; /* Their requests may still be logged. */
    struct caller fence_caller;
    const struct inquiry_handler *inquiry_handler; /* may be NULL */
};

static inline struct proxy *proxy_of(const struct front *front)
{
    return server_of(front->shards)->proxy;
}

/* Makes sure that there is a turn soon. */
void proxy_poll(struct proxy *proxy);

/* How long a request waits for a shard. */
uint64_t proxy_patience_ms(const struct proxy *proxy);

void proxy_send(struct link *link, const struct tunnel_message *message);

/* ================ the client's server ================ */

/* One client's connection to one shard. */
struct tunnel {
    struct relay *relay;
    unsigned shard;
    struct list of_carrier;
    struct list waiting; /* in carrier.waiting */
    struct hash_node node;
    uint64_t id; /* new for each link; 0: it is not open */
    char *user;

    /* What the guest has, or gets with `preface`: */
    uint32_t context;
    struct buf scripts; /* their digests, */
    size_t shared_size; /* of which so many bytes were put into a preface */
    bool has_watch;
    bool has_copies;     /* It tracks the keys that the client has read. */
    bool is_mirror;      /* It listens for the client, so the tunnel is kept open: mirrors.c. */
    bool needs_sync;     /* No GUEST_SYNC follows the last change of the mirror yet. */
    bool owes_flush;     /* The client has missed invalidations until that SYNC. */
    uint32_t sync_count; /* without a reply */

    struct buf preface; /* KV.GUEST requests that are not sent yet */
    struct tunnel_round round;
    struct buf requests; /* of the round, kept until all have their replies */
    size_t sent_size;    /* of these, on this link */
    size_t credit;
    bool may_write;
    bool was_sent;     /* on any link, */
    uint64_t identity; /* to the shard with this identity */
    uint32_t expected_count;
    uint32_t reply_count;
    uint32_t skipped_count;  /* replies of a resumed round that have arrived before */
    uint64_t watch_revision; /* tunnel_watch_revision when the last reply arrived */

    struct resp_scanner scanner;
    bool is_in_push;
    bool is_streamed;  /* The beginning of the unfinished reply was taken. */
    bool is_discarded; /* The unfinished reply is replaced by an error. */
    struct buf push;
    struct buf replies;
    struct buf sizes;     /* size_t: of the complete replies */
    size_t taken_size;    /* of `replies`, */
    size_t taken_count;   /* and of `sizes` */
    size_t finished_size; /* where the unfinished reply begins */
    size_t ungranted;     /* bytes that have arrived since the last grant */
};

/* A request of the batch that other shards execute. */
struct job {
    uint32_t record;
    uint16_t shards; /* whose replies it waits for, as bits */
    bool is_done;
    struct division *division; /* NULL: one shard's one reply is the request's */
};

/* What a connection has with other shards: redis_connection.relay. */
struct relay {
    struct client_connection *connection;
    struct proxy *proxy;
    struct tunnel *tunnels[SHARDS_MAX];
    struct list due;
    struct list running;
    struct resp_decoder decoder;
    struct buf jobs;
    size_t next_job; /* that takes its replies */
    uint64_t started_ms;
    uint64_t retry_ms;    /* not 0: the next round begins then */
    uint64_t deadline_ms; /* for further rounds; 0: this is the first */
    bool has_moved;       /* A job before `next_job` needs another round. */
    bool is_streaming;    /* The client has got the beginning of that job's reply. */
    bool has_replies;     /* Pushes must wait, or they could overtake a reply. */
    bool must_close;      /* The client can get no correct reply. */
    bool is_inquiry;      /* It serves an inquiry (inquiry.c), not a Redis client. */
    struct buf pushes;
};

static inline struct pipeline_batch *batch_of(const struct relay *relay)
{
    return &redis_of(relay->connection)->batch;
}

static inline struct redis_request *record_at(const struct relay *relay, size_t index)
{
    return &pipeline_batch_requests(batch_of(relay))[index];
}

/* ---- relay.c ---- */

struct relay *relay_of(struct client_connection *connection);
void relay_free(struct relay *relay);
void relay_send(struct client_connection *connection);
/* Lets the next proxy_step call relay_step. */
void relay_mark_due(struct relay *relay);
void relay_step(struct relay *relay);
void relay_on_end(struct client_connection *connection);
bool relay_unblock(struct client_connection *connection, struct slice error);
size_t relay_memory(const struct client_connection *connection);

/* Returns where a request of the batch runs, as of now. */
unsigned relay_scope(struct relay *relay, struct redis_request *record);
/* Adds a request of the batch to the tunnel's round. Returns the buffer for its text. */
struct buf *relay_add(struct tunnel *tunnel, const struct redis_request *record);
/* The same, with the text as it was received. */
void relay_add_whole(struct tunnel *tunnel, const struct redis_request *record);

/* ---- division.c: requests with several replies ---- */

/* `guards` are the first commands of an EXEC. */
struct division *division_new(struct relay *relay, size_t index, struct slice guards);
void division_free(struct division *division);
size_t division_memory(const struct division *division);
/* Adds the unfinished parts to the rounds of their shards. Returns these shards. */
uint16_t division_send(struct relay *relay, struct division *division);
/* Takes a shard's replies. Returns false if some have not arrived. */
bool division_take(struct relay *relay, struct division *division, struct tunnel *tunnel);
/* Whether no part needs another round. */
bool division_is_done(struct relay *relay, struct division *division);
/* Ends the unfinished parts with an error. */
void division_fail(struct division *division, struct slice error);
/* Appends the reply. The replies of an executed transaction are stored in the batch instead. */
void division_finish(struct relay *relay, struct division *division, struct buf *out);

/* ---- tunnel.c ---- */

/* Returns the client's tunnel to a shard, which is created if necessary. */
struct tunnel *tunnel_to(struct relay *relay, unsigned shard);
/* Closes the tunnel, whose guest gives up whatever it waits for. */
void tunnel_free(struct tunnel *tunnel);

/* Adds a request with one reply to the round, and returns the buffer for its text. */
struct buf *tunnel_add(struct tunnel *tunnel, uint32_t context, bool may_write);
/* Sends what the link and the guest can take. The round is complete from then on. */
void tunnel_send(struct tunnel *tunnel);
int tunnel_receive(struct tunnel *tunnel, const struct tunnel_message *message);
/* Takes the ids of GUEST_FIXED_IDS, for the case that the XREAD is sent again. */
void tunnel_take_ids(struct tunnel *tunnel, struct slice ids);
/* Its link is lost. The round is resumed on the next one. */
void tunnel_lost(struct tunnel *tunnel);
/* Gives the round's remaining requests an error, which depends on whether they may have had an
 * effect. `cause` is an error without its dash. */
void tunnel_fail(struct tunnel *tunnel, const char *cause);

static inline bool tunnel_is_busy(const struct tunnel *tunnel)
{
    return tunnel->reply_count < tunnel->expected_count;
}

/* Returns the number of complete replies that were not taken. */
static inline size_t tunnel_ready_count(const struct tunnel *tunnel)
{
    return tunnel->sizes.size / sizeof(size_t) - tunnel->taken_count;
}

/* These return the next complete reply, or what has arrived of an unfinished one. The bytes stay
 * valid until tunnel_tidy. */
struct slice tunnel_take_reply(struct tunnel *tunnel);
struct slice tunnel_take_beginning(struct tunnel *tunnel);
/* Whether the reply says that the request had no effect, because its keys are elsewhere. */
bool tunnel_is_moved(const struct tunnel *tunnel, struct slice reply);
/* Drops what was taken, and lets the guest send more if little is left or `needs_more`. */
void tunnel_tidy(struct tunnel *tunnel, bool needs_more);
size_t tunnel_memory(const struct tunnel *tunnel);

/* A guest keeps the WATCH itself. The client's server notes the keys with this revision, which no
 * key has, and which only that guest skips. So EXEC fails if the guest is lost or the keys move. */
static inline uint64_t tunnel_watch_revision(uint64_t id)
{
    return UINT64_C(1) << 62 | id >> 3;
}

/* ---- carrier.c ---- */

void carrier_step(struct proxy *proxy, unsigned shard);
void carrier_has_status(struct carrier *carrier);
void carrier_lost(struct proxy *proxy, struct carrier *carrier);

/* ---- mirrors.c ---- */

void mirrors_on_subscription(struct client_connection *connection, enum channel_kind kind,
                             struct slice name, bool is_subscribed);
void mirrors_on_tracking(struct client_connection *connection);
bool mirrors_are_synced(struct client_connection *connection);
/* Adds all that the client listens to at the tunnel's shard to its preface. */
void mirrors_restore(struct tunnel *tunnel);
/* Takes tunnel->push, and passes the kept pushes on to the client. */
void mirrors_take_push(struct tunnel *tunnel);
void mirrors_deliver(struct relay *relay);
/* Tells the client to flush its cache, in order with the other pushes. */
void mirrors_flush_cache(struct relay *relay);
/* Extends the mirrors to new shards. */
void mirrors_step(struct proxy *proxy);

/* ---- routes.c ---- */

bool routes_need_whole(struct client_connection *connection, const struct resp_request *beginning);

/* ================ the owner's leader ================ */

/* The other end of a tunnel: redis_connection.guest. */
struct guest {
    struct client_connection *connection;
    struct proxy *proxy;
    struct link *link; /* NULL: the tunnel is closed */
    struct list at;    /* in link.guests, or in proxy.closing_guests */
    struct list due;
    struct hash_node node;
    uint64_t process; /* of the client's server */
    struct virtual_stream stream;
    struct buf input; /* requests that the connection cannot take yet */
    size_t credit;
    size_t ungranted;

    struct tunnel_round round;
    uint64_t control_count; /* of the requests so far, those without a reply */
    uint64_t first_request; /* of the round, among the others */
    bool awaits_fence;      /* The round is resumed, and its receipts may be incomplete so far. */
    uint64_t asked_ms;      /* when the other members were last asked for receipts, */
    uint64_t deadline_ms;   /* and until when; 0: they were not asked */
    struct buf receipts;    /* of that round, from `replayed_size` on */
    size_t replayed_size;
    bool owes_ids;          /* An XREAD has begun, and its ids may still be replaced. */
    bool lacks_receipts[2]; /* of writes, and of blocking commands */
    struct result result;   /* of resume_prepare */
    void *inquiry;          /* the handler's state, while it works on one */
    struct buf inquiry_reply;
};

/* ---- guest.c ---- */

/* Whether this server is still the leader that the link was opened to. */
bool guests_may_serve(const struct link *link);
int guests_take_message(struct link *link, const struct tunnel_message *message);
void guests_close(struct link *link);
void guests_step(struct proxy *proxy);
/* Sends GUEST_FIXED_IDS as soon as the guest's XREAD blocks. */
void guest_expect_ids(struct guest *guest);
void guest_free(struct guest *guest);

/* ---- guest_requests.c ---- */

enum guest_order {
    GUEST_CONTEXT, /* a set of CONTEXT_* */
    GUEST_SCRIPT,  /* its text */
    GUEST_FENCE,   /* revision, database, key */
    GUEST_UNWATCH,
    GUEST_SUBSCRIBE,   /* kind, name */
    GUEST_UNSUBSCRIBE, /* the same */
    GUEST_BROADCAST,   /* whether NOLOOP is on, and the prefixes; none: BCAST is off */
    GUEST_SYNC,
    GUEST_INQUIRY, /* the question. Only this order has a reply. */
};

/* The error for a request whose keys have moved. It has the round's id, so no script can forge it.
 */
#define GUEST_MOVED "MOVED %" PRIx64

/* The pushes that are not for the client. */
#define GUEST_SYNCED ">1\r\n+synced\r\n"
#define GUEST_LACKS_SCRIPT ">1\r\n+noscript\r\n"
#define GUEST_FIXED_IDS ">2\r\n+ids\r\n" /* A string with waits_fixed_ids follows. */

/* Appends a KV.GUEST with a number. The caller adds `more_count` arguments. */
void guest_order_put(struct buf *out, enum guest_order order, uint64_t number, size_t more_count);
void guest_set_context(struct guest *guest, uint32_t context);

/* ---- inquiry.c ---- */

/* Replaces relay_step. */
void inquiry_step(struct relay *relay);
/* Takes a GUEST_INQUIRY, as the hook `before` does. */
enum redis_taken inquiry_take(const struct handler_call *call, struct slice question);
void inquiry_forget(struct guest *guest);

/* ---- resume.c ---- */

void resume_init(struct proxy *proxy);
/* Loads the receipts of the guest's resumed round. Returns false if it is too early for that. */
bool resume_begin(struct guest *guest);
const struct result *resume_prepare(struct client_connection *connection, struct request *request,
                                    uint64_t *timeout_ms);

#endif
