/*
 * The selected keyspace: one of Redis's databases, or etcd's keyspace. The commands for keys call
 * the functions below, which behave like their counterparts in kvapp/client.h.
 */
#ifndef TOOLS_SHELL_KEYSPACE_KEYSPACE_H
#define TOOLS_SHELL_KEYSPACE_KEYSPACE_H

#include "tools/shell/commands.h"

enum {
    KEYSPACE_ETCD = DATABASES,
    KEYSPACE_NONE, /* after a failed `select`: commands for keys are refused */
    KEYSPACE_NAME_SIZE = 12,
};

#define KEYSPACE_ETCD_COMMANDS                                                                     \
    "the etcd keyspace supports only get, put, put-if, delete, delete-if, delete-range, list, "    \
    "scan and ttl"

/* Selects a keyspace by its name, or prints why it cannot. */
bool keyspace_select(struct cli *cli, struct slice name);
enum exit_status keyspace_run_select(struct cli *cli, const struct cli_call *call);

/* Writes "3", "etcd" or "none", and returns `name`. */
const char *keyspace_name(unsigned keyspace, char name[KEYSPACE_NAME_SIZE]);

/* Directs the client to the command's database. If the command does not work in the selected
 * keyspace, prints that and returns false. */
bool keyspace_enter(struct cli *cli, const struct cli_command *command);

/* The links are created on first use. Close them before the client is freed. */
struct redis_link *keyspace_redis_link(struct cli *cli);
struct grpc_link *keyspace_etcd_link(struct cli *cli);
void keyspace_close_links(struct cli *cli);

int keyspace_get(struct cli *cli, struct slice key, struct kvapp_reply *ret_reply);
int keyspace_put(struct cli *cli, struct slice key, struct slice value, const struct kvapp_how *how,
                 struct kvapp_reply *ret_reply);
/* `how` is KVAPP_ALWAYS or KVAPP_IF_REVISION. */
int keyspace_delete(struct cli *cli, struct slice key, const struct kvapp_how *how,
                    struct kvapp_reply *ret_reply);
int keyspace_stat(struct cli *cli, struct slice key, struct kvapp_reply *ret_reply,
                  struct kvapp_stat *ret_stat);
int keyspace_list(struct cli *cli, const struct kvapp_range *range, struct kvapp_reply *ret_reply);
int keyspace_delete_range(struct cli *cli, const struct kvapp_range *range,
                          struct kvapp_reply *ret_reply);

/* ---- keys in another keyspace ---- */

/* Notes for a user who has looked for keys in the wrong keyspace. */

/* Names the other keyspaces that have this key. If `key` is NULL and the selected keyspace is
 * empty, names those that have any keys. Prints nothing if the user lacks permission to see
 * them. */
void elsewhere_note(struct cli *cli, const struct slice *key);

/* The same after an empty result, which does not prove that the key is missing. */
void elsewhere_note_if_missing(struct cli *cli, struct slice key);

#endif
