/* The subcommands `client` and `bench`. Both return the program's exit status. */
#ifndef TOOLS_COMMON_CLI_H
#define TOOLS_COMMON_CLI_H

#include "base/limits.h"
#include "config/program/password.h"
#include "kvapp/client.h"
#include "tools/common/shard_choice.h"

struct backup_place;
struct backup_plan;
struct cli;
struct shard_facts;

enum { BACKUP_START_SIZE = 4096 }; /* covers the header, the membership and the time */

/* The cluster that a backup was taken from. */
struct backup_origin {
    uint64_t cluster_id;
    struct backup_member {
        uint64_t id;
        uint64_t incarnation; /* 0: not recorded yet, or an unused element */
    } members[MEMBERS_MAX];
};

struct backup_facts {
    struct backup_origin origin;
    uint64_t index;   /* of the last log entry in the backup */
    uint64_t time_ms; /* the cluster time there; 0: that part of the file is damaged */
    uint32_t level;   /* the feature level; 0: the first one */
};

/* The operations on backup files that src/tools/shell needs. The shell must not depend on
 * src/log, so src/main.c passes in these functions. */
struct backup_functions {
    /* Checks every byte, and finds out which shard the file holds. Returns 0, or KV_ERR_DAMAGED,
     * KV_ERR_VERSION or KV_ERR_IO with a message that names the file. */
    int (*verify)(const char *path, struct shard_facts *ret_facts, char *error, size_t error_size);
    /* Parses the first BACKUP_START_SIZE bytes of a backup. Returns false if they are invalid. */
    bool (*read)(struct slice bytes, struct backup_facts *ret_facts);
    /* Takes scheduled backups and archives the log. Returns an exit status. */
    int (*archive)(struct cli *cli, const struct backup_plan *plan);
    /* Finds the last revision of the cluster's log that is archived in the place; 0: none. Returns
     * false with a message in place->error. */
    bool (*find_archived)(struct cli *cli, struct backup_place *place, uint64_t *ret_index);
};

int cli_client_main(const struct options *options, const struct backup_functions *backups);
int cli_bench_main(const struct options *options);

/* Prints the complete help of a subcommand. */
void cli_print_help(FILE *out, const struct subcommand *subcommand);

/* Prints the help of a command of `kvapp client`, such as put. Returns false if there is none with
 * this name. */
bool cli_print_command_help(FILE *out, struct slice name);

/* Prints the help that a command line with --help asks for, such as `kvapp client put --help`. */
void cli_print_help_for(const struct options *options);

/* The arguments for kvapp_client_new. The strings point into this struct and into `options`. */
struct cli_connection {
    struct kvapp_client_options options;
    char address[SHARD_LIST_SIZE]; /* of the only server, or of the members that --shard chooses */
    char user[256];                /* after `auth` in the shell */
    char password[PASSWORD_SIZE];
    char reason[512]; /* why kvapp_client_new failed */
    const struct options *given;
    bool has_password_file; /* It can be read again. */
    bool has_founded;       /* The ticket of `kvapp init` has just founded the cluster. */
    uint64_t files_stamp;   /* changes when the password file or a TLS file changes */
};

/* Initializes `connection`, names a default cluster (unnamed_cluster.h), prompts for a missing
 * password, and uses a founding ticket (connection/found.h). Returns false with a message in
 * `reason`. */
bool cli_connection_init(struct cli_connection *connection, const struct options *options);

#endif
