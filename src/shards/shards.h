/*
 * Maintains what a server knows about the shards of its cluster: `struct shards` (server/route.h).
 * In a cluster without shards, `is_sharded` is false and nothing else runs.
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

/* ---- the hooks of server/feature.h, server/route.h and cluster/feature.h ---- */

void shards_init(struct kvapp_node *node);
void shards_done(struct kvapp_node *node);
/* Starts to close all links. */
void shards_close(struct kvapp_node *node);
bool shards_are_closed(const struct kvapp_node *node);

/* Follows the replicated state. It runs in each turn, after entries were applied. */
void shards_step(struct kvapp_node *node);
uint64_t shards_next_us(struct kvapp_node *node);
/* Whether no client waits for a search or a change of the users. shards_stop ends such requests. */
bool shards_are_drained(const struct kvapp_node *node);
void shards_stop(struct kvapp_node *node);
/* Takes a message from another member of this shard. */
int shards_take_message(struct front *front, uint64_t from, const struct frame *frame);

/* Sends what the turn has produced, which includes the replies of guests. */
void shards_flush(struct front *front);

void shards_expect_split(struct shards *shards);
void shards_refresh(struct shards *shards);

/* Takes over a connection to the peer port, whose first frame was a FRAME_SHARD_HELLO. */
void shards_accept(struct kvapp_node *node, struct io_stream *stream, struct slice hello);
const struct shard_directory *shards_directory(const struct kvapp_node *node);

extern statistics_rows_fn *const shards_statistics[SECTION_COUNT];

/* ---- requests: admission.c, changes.c ---- */

bool shards_admit(const struct shards *shards, const struct command *command, unsigned addressed,
                  struct shard_refusal *ret_refusal);
void shards_explain_move(struct shards *shards, struct shard_refusal *ret_refusal);

/* As submit_anywhere, for a client's command that changes the users or settings of an assembled
 * cluster. It ends when all shards have the change. `user` is for the log, and may be NULL. */
void shards_submit_change(struct shards *shards, const struct request *request,
                          struct slice command, const char *user);

bool shards_submit_native(struct client_connection *connection, const struct request *request,
                          const struct command *command, struct slice bytes);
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

#endif
