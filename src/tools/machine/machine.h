/*
 * What a machine runs, and whom it trusts. Its file has only the first version of both. The agent
 * keeps the present one next to that file, and README.md explains how:
 *
 *     kvapp.conf.state   this struct. Each member's data directory has a copy, in case it is lost.
 *     kvapp.conf.pem     the CAs, the certificate and the key, for the servers
 *
 * If that directory is read-only, both go into the data directory, and the key stays in the file.
 */
#ifndef TOOLS_MACHINE_MACHINE_H
#define TOOLS_MACHINE_MACHINE_H

#include "base/address_list.h"
#include "config/config_file.h"
#include "server/process/service_manager.h"
#include "store/encoding/description.h"

#include <limits.h>

struct assignment_response;

/* The machine's member of one shard. */
struct machine_member {
    struct placement placement; /* id 0: there is none */
    bool is_from_file;          /* No leader has confirmed it, so it has the options in the file. */
    bool is_removed;            /* It must stop, and then its data is deleted. */
    bool has_run;               /* With an empty data directory, it has lost its data. */
    bool is_of_shard;           /* It gets the option --shard. */
    bool is_converted;         /* Its role was edited in the file, and the leader must record it. */
    uint32_t owner;            /* the shard whose membership has it: during a split, the parent */
    uint64_t index;            /* of the newest response with this member */
    uint64_t generation;       /* changes when the process must restart */
    struct address_list peers; /* that membership */
};

struct machine {
    const struct options *options; /* with which it was loaded; borrowed */
    struct config_file *file;      /* a copy of their file, without a selected section */
    /* Otherwise the cluster assigns nothing, and the members are the sections of the file. */
    bool is_enrolled;
    char name[ADDRESS_SIZE_MAX];
    char state_path[PATH_MAX];
    char bundle_path[PATH_MAX];
    bool is_in_data;                /* These two are in the data directory. */
    struct buf settled_authorities; /* what its servers have read, until `settles_ns` */
    uint64_t settles_ns;

    /* ---- the saved state ---- */
    uint64_t cluster_digest; /* These four show whether parts of the file have changed since. */
    uint64_t witness_lines;  /* a bit for each shard */
    uint64_t members_digest;
    uint64_t blocks_digest;
    uint64_t onto_digest; /* of `restore-onto`, which tells a new file from the one it replaces */
    uint64_t old_seeds_digest; /* of `cluster` at the last restore, which may list the original */
    uint64_t generation;       /* the highest of any member so far */
    struct machine_member members[SHARDS_MAX];
    struct address_list contacts[SHARDS_MAX]; /* whom to ask about each shard */
    uint64_t certificate_version;
    uint64_t authorities_version;
    struct buf certificate;
    struct buf authorities;
    struct buf machine_keys; /* of all machines: a set of base/key_hash.h */
    struct buf revoked;      /* the same */
};

/* ---- state.c ---- */

/* Returns NULL if the options describe a single server, and not a machine. */
struct machine *machine_load(const struct options *options);
void machine_free(struct machine *machine);

/* Saves the state and the certificates. Returns false with a message in `error`. */
bool machine_save(const struct machine *machine, char *error, size_t error_size);

/* For a restore: forgets all members, and all servers of the cluster. */
void machine_forget_cluster(struct machine *machine);

/* Whether the agent may ask the servers that the file lists. */
bool machine_has_seeds(const struct machine *machine);

/* Marks the machine as running until this process, its agent, exits. */
void machine_mark_running(const struct machine *machine);
bool machine_is_running(const struct machine *machine);

/* Appends the state. It shows whether anything has changed. */
void machine_encode(const struct machine *machine, struct buf *out);

static inline bool machine_runs(const struct machine *machine, unsigned shard)
{
    return machine->members[shard].placement.id != 0 && !machine->members[shard].is_removed;
}

/* Whether it runs that shard, and --shard selects no other. */
static inline bool machine_selects(const struct machine *machine, unsigned shard)
{
    return machine_runs(machine, shard) &&
           (!options_given(machine->options, OPTION_SHARD) ||
            options_number(machine->options, OPTION_SHARD) == shard);
}

/* Logs a line of the supervisor or the agent. `shard` is SHARDS_MAX if it concerns none. */
__attribute__((format(printf, 4, 5))) void machine_log(const struct machine *machine,
                                                       unsigned shard, enum kvapp_log_level level,
                                                       const char *format, ...);

/* ---- member_options.c ---- */

/* Returns the options of a shard's server, which borrow from those of the machine. Release them
 * with options_done. Without a member of that shard, only their data directory is meaningful. */
void machine_member_options(const struct machine *machine, unsigned shard,
                            struct options *ret_options);

void machine_data_dir(const struct machine *machine, unsigned shard, char ret_path[PATH_MAX]);

struct io_share machine_share(const struct machine *machine, unsigned own);

/* Returns the setting of a port option, such as --listen, for the machine's first member. */
const char *machine_first_port(const struct machine *machine, enum option_id id);

/* Appends the data members of all shards as for --cluster, with a NUL. The machine's own come
 * first. Returns false if no leader has named them yet. */
bool machine_list_members(const struct machine *machine, struct buf *out);

/* Gives a client that uses a machine's file the present members and CAs, instead of the first. */
void machine_guide_client(struct options *options);

/* ---- members.c ---- */

/* Whether a server has run in the shard's data directory. */
bool machine_has_data(const struct machine *machine, unsigned shard);

/* Whether the response is from another cluster than the data that this machine has of its shard. */
bool machine_is_foreign(const struct machine *machine, const struct assignment_response *response);

/* Takes the members of a leader's response. */
void machine_take_members(struct machine *machine, const struct assignment_response *response);

/* Deletes the data of removed members whose processes have exited. */
void machine_delete_removed(struct machine *machine);

/* ---- certificates.c ---- */

/* Whether the servers use the certificates that the file embeds, which the cluster then renews. */
bool machine_has_embedded_certificate(const struct machine *machine);

/* Returns the option --tls-key that goes with the bundle. It is NULL if the bundle has the key. */
const char *machine_key_path(const struct machine *machine);

/* Takes the certificates in `file` if they have changed, as after `kvapp cert --install`. */
void machine_take_blocks(struct machine *machine);

/* The same while the servers run. It restarts them if they do not know the certificate's CA. */
void machine_take_installed(struct machine *machine);

void machine_take_certificates(struct machine *machine, const struct assignment_response *response);

/* Writes the file at `bundle_path`, unless it is up to date. Returns false with a message. */
bool machine_write_bundle(const struct machine *machine, char *error, size_t error_size);

/* ---- join.c ---- */

/* Reads a file with certificates and a key from standard input. Returns NULL after printing an
 * error with the `example`. */
struct config_file *machine_read_input(const char *subcommand, const char *example);

/* ---- serve.c, supervisor.c, agent.c: each returns the exit status of its process ---- */

int machine_serve(const struct machine *machine, unsigned shard, struct supervision supervision);

/* Takes over the machine. */
int supervisor_run(const struct options *options, struct machine *machine);

/* Keeps the saved state up to date, and writes to `socket` after each change. Returns only after an
 * error. */
int agent_run(struct machine *machine, int socket);

#endif
