/* The state behind struct shards, and what the files of this directory offer each other. */
#ifndef SHARDS_INTERNAL_H
#define SHARDS_INTERNAL_H

#include "base/list.h"
#include "cluster/interface/view.h"
#include "io/send_buffer.h"
#include "server/connections/front.h"
#include "shards/cpu_contention.h"
#include "shards/direct_port.h"
#include "shards/shards.h"
#include "shards/split/split.h"
#include "store/slots/records.h"
#include "store/slots/shared_items.h"
#include "wire/native_frames/frame_reader.h"
#include "wire/peer_frames/contact.h"

/* See the diagram in link.c. */
enum link_state { LINK_DIALING, LINK_GREETING, LINK_UP, LINK_REFUSING, LINK_CLOSING };

/* See proxy/resume.c. */
enum link_fence { FENCE_NONE, FENCE_SENT, FENCE_APPLIED, FENCE_FAILED };

struct link {
    struct list at; /* in shard_server.links */
    struct shard_server *server;
    uint64_t number; /* never used twice by a process */
    enum link_state state;
    bool is_outbound;
    bool is_paused;    /* A received frame has to wait. */
    unsigned shard;    /* of the other side */
    uint64_t identity; /* of its row, as it has said */
    uint32_t level;    /* the newest one that it understands */
    uint64_t deadline_ms;
    char address[ADDRESS_SIZE_MAX];

    bool has_status;
    struct shard_status status;
    uint64_t led_ms; /* when the other side last knew a leader, or when the link began */
    struct contact_list contacts; /* that the other side knows; empty: it is too old to send them */
    uint64_t told_contacts;       /* the newest contacts_version that was sent */
    uint64_t told_counts;         /* a hash of the last subscriber counts that were sent */
    uint64_t told_directory;      /* the newest shard_server.directory_version that was sent */

    /* A link for tunnels carries nothing else, and does not count as having a status. */
    uint64_t process; /* that has opened it: see struct shard_hello; 0: it is another link */
    /* At the side that has accepted it: */
    uint64_t their_number;
    uint64_t term; /* in which this server leads */
    enum link_fence fence;
    struct list guests;

    struct io_dial dial;
    struct io_stream *stream;
    struct io_receive receive;
    struct io_close close;
    struct frame_reader in;
    struct send_buffer out;
};

/* This server's attempts to stay connected to one other shard. */
struct dialer {
    struct link *link; /* NULL: it waits until `retry_ms` */
    uint64_t retry_ms;
    uint64_t attempts; /* chooses the member */
    unsigned failures; /* in a row */
    bool avoids_tls;   /* With --tls allow, the last TLS handshake has failed. */
    struct shard_status last_status;
    struct contact_list last_contacts; /* from the same member */
};

/* The copy of the users from another shard, which the leader makes. */
struct user_copy {
    struct shared_history history; /* for the requests of other shards */
    struct caller caller;
    uint64_t asked_link; /* whose page is awaited; 0: none */
    uint64_t retry_ms;
    bool is_logging;
    uint64_t version_before; /* the complete version when that page was submitted */
};

/* Since when a shard has had the same version of the users, although a newer one exists. */
struct users_lag {
    uint64_t version;
    uint64_t since_ms; /* 0: it has the newest one, or is unreachable */
};

/* What the server lends. */
struct shards_host {
    struct kvapp_node *node;
    struct io *io;
    const struct node_config *config;
    const struct kvapp_node_options *options;
    const struct trace *trace;
    const struct node_tls *tls;
};

struct shard_searches;

/* Searches across shards, which src/search/fan_out registers. It sets all of these. */
struct shard_search_hooks {
    /* Takes a FRAME_SHARD_QUERY or FRAME_SHARD_QUERY_RESULT. Returns as a frame_reader_fn does. */
    int (*take_frame)(struct link *link, const struct frame *frame);
    /* Takes a client's change of the shared items if it also deletes documents, and returns true.
     * `user` is for the log, and may be NULL. */
    bool (*take_change)(struct shard_server *server, const struct request *request,
                        struct slice command, const char *user);
    /* Called around changes_step, in each turn in which the shards have work. */
    void (*before_changes)(struct shard_server *server);
    void (*after_changes)(struct shard_server *server);
    /* Whether no request is in progress. `stop` ends them, after the changes have stopped. */
    bool (*is_drained)(const struct shard_searches *searches);
    void (*stop)(struct shard_server *server);
};

struct shard_server {
    struct shards shared;
    struct shards_host host;

    /* From the replicated state. They stay valid while a snapshot is loaded. */
    uint64_t records_digest;
    uint64_t settings_digest; /* when `shared.pins` were read */
    uint64_t identity;
    unsigned data_number; /* the shard whose data the state has */
    bool is_splitting;
    struct users_version users; /* without its cursor */
    bool is_directory_stored;   /* The directory has no rows that the state lacks. */
    uint64_t directory_version; /* counts the changes of `shared.directory` */
    struct caller directory_caller;
    bool is_logging_directory;
    uint64_t directory_retry_ms;
    char obstacle[SHARD_SENTENCE_SIZE];

    struct list links;
    uint64_t link_count; /* created so far */
    struct dialer dialers[SHARDS_MAX];
    bool has_output;
    bool is_closing;
    uint64_t refusal_logged_ms;

    bool has_news;              /* The next turn must look at everything, */
    uint64_t look_ms;           /* as it also does at this time. */
    struct shard_status status; /* the last one that was sent */
    uint64_t status_ms;
    uint64_t contacts_version; /* at the last look */
    struct users_lag users_lags[SHARDS_MAX];

    const struct shard_search_hooks *search_hooks; /* NULL: the server has no search */
    struct shard_searches *searches;               /* the state of those hooks */

    struct proxy *proxy;
    struct split split;
    struct direct_port direct_port;
    struct cpu_contention cpu_contention;
    struct user_copy copy;
    struct caller changes_caller;
    struct list changes;
    uint64_t change_count; /* created so far */
};

static inline struct shard_server *server_of(const struct shards *shards)
{
    return CONTAINER_OF(shards, struct shard_server, shared);
}

static inline struct shard_server *shard_server_of(const struct kvapp_node *node)
{
    return server_of(front_of(node)->shards);
}

static inline uint64_t shard_now_ms(const struct shard_server *server)
{
    return io_now_us(server->host.io) / 1000;
}

/* Whether `shard assemble` has given this shard's row to another cluster. */
static inline bool shard_is_replaced(const struct shard_server *server)
{
    return server->shared.directory->rows[server->shared.number].identity != server->identity;
}

/* The time between two statuses, and the time after which a silent link counts as broken. */
static inline uint64_t shard_heartbeat_ms(const struct shard_server *server)
{
    return 4 * (uint64_t)server->host.config->timing.heartbeat_ms;
}

static inline uint64_t shard_silence_ms(const struct shard_server *server)
{
    return 3 * (uint64_t)server->host.config->timing.election_max_ms;
}

/* Makes the next turn look at everything. */
void shard_server_wake(struct shard_server *server);

#define EACH_LINK(server, link)                                                                    \
    for (struct link *link = CONTAINER_OF((server)->links.next, struct link, at);                  \
         &link->at != &(server)->links; link = CONTAINER_OF(link->at.next, struct link, at))

/* ---- directory.c ---- */

void directory_init(struct shard_server *server);
/* Reads the records of the state, and decides whether this shard serves. */
void directory_read(struct shard_server *server, const struct map *map);
int directory_received(struct link *link, struct slice payload);
/* Sends the directory on a link that does not have it yet. */
void directory_tell(struct link *link);
/* Leader: logs the newer rows of other shards, and changes of its own members. */
void directory_step(struct shard_server *server);
/* Logs a KV.SHARD with these arguments, each sized. Frees them. `is_exact`: SHARED_IS_EXACT. */
void directory_submit(struct caller *caller, struct buf *arguments, bool is_exact);
/* Ends a request because this shard has an obstacle. */
void directory_refuse(const struct shards *shards, const struct request *request);

/* ---- link.c ---- */

struct link *link_dial(struct shard_server *server, unsigned shard, const char *address);
/* Starts to close the link. `reason` is for the log, and may be NULL. */
void link_close(struct link *link, const char *reason);
/* Returns the buffer for one message, which link_end_message completes. */
struct buf *link_begin_message(struct link *link);
void link_end_message(struct link *link);
/* Continues with the frame that had to wait. */
void link_resume(struct link *link);
/* Returns why the other side may not be linked to this server now, or NULL. */
const char *link_distrust(const struct link *link);

/* ---- links.c ---- */

/* Opens missing links, and closes broken ones. */
void links_step(struct shard_server *server);
/* Returns the link with this number if it is up, else NULL. */
struct link *links_find(const struct shard_server *server, uint64_t number);
/* For link.c: the handshake has succeeded, a frame has arrived, or the link is being closed. */
void links_opened(struct link *link);
int links_take_frame(struct link *link, const struct frame *frame);
void links_lost(struct link *link, const char *reason);

/* ---- status.c ---- */

/* Sends this member's status if it has changed or is due. */
void status_step(struct shard_server *server);
void status_tell(struct link *link);
int status_take(struct link *link, struct slice payload);
/* Sends the contacts on a link that does not have them yet. */
void status_tell_contacts(struct link *link);
int status_take_contacts(struct link *link, struct slice payload);
/* Returns the newest version of the users that a shard is known to have. */
uint64_t status_users_version(const struct shard_server *server, unsigned shard);

/* ---- overview.c ---- */

/* Fills the fields of a status that come from this server's health, and its console. */
void overview_describe_own(const struct shard_server *server, struct shard_status *status);
/* Notes which shards lack the newest users. */
void overview_step(struct shard_server *server);

/* ---- user_copy.c ---- */

void user_copy_init(struct shard_server *server);
/* Whether shard 0 has newer users than this server, or may have. */
bool user_copy_is_due(const struct shard_server *server);
void user_copy_step(struct shard_server *server);
int user_copy_take_request(struct link *link, struct slice payload);
int user_copy_take_page(struct link *link, struct slice payload);

/* ---- changes.c ---- */

void changes_init(struct shard_server *server);
void changes_step(struct shard_server *server);
/* Executes a change at shard 0, and ends the request when all shards have it. */
void changes_submit(struct shard_server *server, const struct request *request,
                    struct slice command, const char *user);
int changes_take_relay(struct link *link, struct slice payload);
int changes_take_result(struct link *link, struct slice payload);

#endif
