/* The lists of servers that the tools work with: those that a cluster reports, and those that a
 * user names, as in db1, db1:8081, fd00::7, [fd00::7]:8081 or 4=db1. */
#ifndef TOOLS_SETUP_HOST_LIST_H
#define TOOLS_SETUP_HOST_LIST_H

#include "base/address_list.h"
#include "kvapp/client.h"

struct shard_directory;

#define HOST_LIST_WITNESS_NEEDS_HOST                                                               \
    "--witness needs a host, as in `kvapp init db1 db2 --witness db3`"

/* Each word has one server, or several with commas or spaces between them. The default port is
 * 8080. Returns 0, or KV_ERR_INVALID with a message if a host name is not valid in a
 * certificate. */
int host_list_parse(const struct slice *words, size_t count, struct address_list *ret_members,
                    char *error, size_t error_size);

/* The same for words among which --witness applies to the next one. Sets *ret_witnesses only if
 * there are any. Their ids are meaningless. */
int host_list_parse_roles(const struct slice *words, size_t count, struct address_list *ret_members,
                          struct address_list *ret_witnesses, char *error, size_t error_size);

/* Checks that the servers can form one cluster: they can reach each other, and share no port.
 * `offset` is --client-port-offset. Returns 0, or KV_ERR_INVALID with a message. */
int host_list_check(const struct listed_member *members, size_t count, uint32_t offset, char *error,
                    size_t error_size);

void host_list_of_peers(const struct kvapp_peers *peers, struct address_list *ret_members);

/* Returns the member with this id, or NULL. */
const struct kvapp_peer *host_list_find_peer(const struct kvapp_peers *peers, uint64_t id);

/* Moves a member to the end. The administrator's file lists witnesses last, because commands such
 * as `info` go to the first server. */
void host_list_move_last(struct address_list *members, uint64_t id);

/* Appends `lists`, a value of --cluster, with `members` in place of a shard's list, and a zero
 * byte. A value with only one list is replaced as a whole. */
void host_list_write_shard(const char *lists, unsigned shard, const struct address_list *members,
                           struct buf *out);

/* Appends `lists` with the members of the shards that only `shards` has, and a zero byte. A single
 * list may be that of any shard, so it is replaced. `shards` may be NULL. */
void host_list_write_all_shards(const char *lists, const struct shard_directory *shards,
                                struct buf *out);

/* Whether two addresses have the same host. */
bool host_is_same(const char *address, const char *other);

/* A host as the user has named it. */
struct machine_place {
    char name[ADDRESS_SIZE_MAX];
    char address[ADDRESS_SIZE_MAX];
    bool has_port; /* Otherwise any port of the host matches. */
};

bool machine_place_has(const struct machine_place *place, const char *address);

/* Returns the port of a valid address. */
uint32_t host_port(const char *address);

/* ---- the servers of several shards ---- */

enum { SERVER_LIST_MAX = SHARDS_MAX * MEMBERS_MAX };

/* Like struct address_list, but longer than one Raft cluster can be. */
struct server_list {
    size_t count;
    struct listed_member at[SERVER_LIST_MAX];
};

struct server_list server_list_of(const struct address_list *members);

/* Appends the servers in a word, as host_list_parse reads them. Without ids, they are numbered by
 * their positions in the list. */
int server_list_parse(struct server_list *servers, struct slice word, char *error,
                      size_t error_size);

/* Appends the members of a shard in `lists`, a value of --cluster, even if their ids repeat. Call
 * it at most once for each shard. Returns the same as address_list_parse_shard. */
int server_list_add_shard(struct server_list *servers, const char *lists, size_t shard, char *error,
                          size_t error_size);

/* Appends the server, unless the list is full or has its id. */
void server_list_add(struct server_list *servers, const struct listed_member *server);

/* Raises the port of `address` until that server shares no port with the others, including their
 * ports for clients and HTTP. Returns false if there is no such port. */
bool server_list_find_free_port(const struct server_list *others, uint32_t offset,
                                char address[ADDRESS_SIZE_MAX]);

#endif
