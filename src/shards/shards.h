/*
 * What a server knows about the shards of its cluster, for the fronts and for src/server. Every
 * server has this struct. In a cluster without shards, `is_sharded` is false and nothing else runs.
 */
#ifndef SHARDS_SHARDS_H
#define SHARDS_SHARDS_H

#include "base/trace.h"
#include "cluster/config.h"
#include "cluster/interface/submit.h"
#include "cluster/tls.h"
#include "server/feature.h"
#include "server/route.h"
#include "wire/peer_frames/shards.h"

struct send_buffer;

/* The process, which src/server lends. */
struct shards_host {
    struct kvapp_node *node;
    struct io *io;
    const struct node_config *config;
    const struct kvapp_node_options *options;
    const struct trace *trace;
    const struct node_tls *tls;
    /* Writes where browsers find this server's console, or "". */
    void (*put_console_url)(const struct kvapp_node *node, char ret_url[SHARD_URL_SIZE]);
    /* Takes a published message that has arrived on the link with this number. Returns as a
     * frame_reader_fn does. */
    int (*on_publication)(struct kvapp_node *node, uint64_t link, struct slice payload);
    void (*on_link_closed)(struct kvapp_node *node, uint64_t link);
};

/* ---- shards_front.c ---- */

struct shards *shards_new(const struct shards_host *host);
void shards_free(struct shards *shards);

/* `struct route_hooks` describes this and the other functions of the same names. */
void shards_expect_split(struct shards *shards);

/* Follows the replicated state. Call it in each turn, after entries were applied. */
void shards_step(struct shards *shards);
void shards_refresh(struct shards *shards);
/* Sends what the turn has produced. */
void shards_flush(struct shards *shards);
uint64_t shards_next_us(const struct shards *shards);

/* Takes over a connection to the peer port, whose first frame was a FRAME_SHARD_HELLO. */
void shards_accept(struct kvapp_node *node, struct io_stream *stream, struct slice hello);
const struct shard_directory *shards_directory(const struct kvapp_node *node);

/* Whether no client waits for a search or a change of the users. shards_stop ends such requests. */
bool shards_are_drained(const struct shards *shards);
void shards_stop(struct shards *shards);
/* Starts to close all links. */
void shards_close(struct shards *shards);
bool shards_are_closed(const struct shards *shards);

/* ---- requests: admission.c, changes.c ---- */

bool shards_admit(const struct shards *shards, const struct command *command, unsigned addressed,
                  struct shard_refusal *ret_refusal);
void shards_explain_move(struct shards *shards, struct shard_refusal *ret_refusal);

/* As submit_anywhere, for a client's command that changes the users or settings of an assembled
 * cluster. It ends when all shards have the change. `user` is for the log, and may be NULL. */
void shards_submit_change(struct shards *shards, const struct request *request,
                          struct slice command, const char *user);

void shards_submit_own(struct shards *shards, struct request request,
                       const struct command *command);

/* ---- the other shards: status.c, links.c ---- */

struct shard_view {
    bool is_linked; /* If not, `status` is the last one that this server has received, or zeros. */
    struct shard_status status;
    /* The data member to which clients are sent: the leader, or else one that will know the next
     * leader, or else the last one that did. */
    const struct shard_member *primary;
};

/* Describes any shard of the directory, including this one. */
struct shard_view shards_view(const struct shards *shards, unsigned shard);

bool shard_status_reaches(const struct shard_status *status, uint64_t id);

/* Returns the buffer of this server's link to another shard, and that link's number. Returns NULL
 * if the link is down. */
struct send_buffer *shards_send_buffer(struct shards *shards, unsigned shard, uint64_t *ret_link);

/* ---- shards_front.c: the hooks of server/feature.h ---- */

void shards_front_init(struct kvapp_node *node);
void shards_front_done(struct kvapp_node *node);
void shards_front_close(struct kvapp_node *node);
bool shards_front_is_closed(const struct kvapp_node *node);

void shards_front_step(struct kvapp_node *node);
uint64_t shards_front_next_us(struct kvapp_node *node);
bool shards_front_is_drained(const struct kvapp_node *node);
void shards_front_stop(struct kvapp_node *node);
void shards_front_flush(struct kvapp_node *node);

bool shards_front_submit(struct client_connection *connection, const struct request *request,
                         const struct command *command, struct slice bytes);

extern statistics_rows_fn *const shards_statistics[SECTION_COUNT];

#endif
