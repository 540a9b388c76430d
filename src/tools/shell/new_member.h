/*
 * What `member add`, `replace` and `move` do besides changing the membership. They choose the id,
 * the port and the machine. If the cluster does not describe its machines, they suggest a command
 * that starts the server with the options of the running members.
 */
#ifndef TOOLS_SHELL_NEW_MEMBER_H
#define TOOLS_SHELL_NEW_MEMBER_H

#include "tools/shell/machines.h"

/* The caller sets the first five fields, and leaves the others zero. If it has found the member of
 * an earlier run, it also sets `has_chosen_id` and `is_added`. */
struct new_member {
    struct listed_member member; /* An id of 0 asks for an unused one. */
    uint64_t leaving;            /* the member that it replaces, or 0 */
    bool is_witness;             /* The successor of a witness becomes one in any case. */
    bool has_port;               /* The user has named it. */
    bool needs_section;          /* Advice takes the form of a section for a machine's file. */
    struct kvapp_peers peers;    /* before the change */
    bool has_chosen_id;
    bool is_added; /* A member with this id and address exists: this is a rerun. */
    bool is_advised;
    bool shares_host; /* with a member of another shard */
    bool is_sharded;
    struct machines machines;
    struct placement placement;
    struct option_set options;
    struct buf notes;
};

/* Refuses leading zeros: a new address stays in the log, so it must be the one that the user means.
 * Like new_member_parse, it returns false after printing an error. */
bool new_member_check_address(struct cli *cli, const char *address);

/* Parses "4=host:port". Without "4=", the port is optional and the id is 0. */
bool new_member_parse(struct cli *cli, struct slice word, struct new_member *new);

/* Only the leader knows which members are dead, so `needs_leader` waits for an election. */
int new_member_get_members(struct cli *cli, bool needs_leader, struct kvapp_peers *ret_peers);

/* Runs all steps that can fail, before the membership changes. Prints an error on failure. Call
 * new_member_done even after a failure. */
enum exit_status new_member_prepare(struct cli *cli, struct new_member *new);

/* After the change, places the member, and prints how to start it if that is necessary.
 * Only the first call has an effect. */
enum exit_status new_member_advise(struct cli *cli, struct new_member *new);

/* `member convert`: changes the role in a placement, and the machine then restarts the member. */
enum exit_status new_member_convert(struct cli *cli, const struct cli_call *call);

void new_member_done(struct new_member *new);

/* Returns the `cluster` line of the client's file as it is now, with the shards that splits have
 * added since, or NULL. The caller frees it. */
char *new_member_read_lists(const struct cli *cli);

/* Stores the members in the administrator's file, if the client uses one, so that it still finds
 * the cluster after all initial members have been replaced. */
void new_member_update_admin_file(struct cli *cli, const struct kvapp_peers *peers);

/* Adds the shards that splits have created to the same file. */
void new_member_list_all_shards(struct cli *cli);

#endif
