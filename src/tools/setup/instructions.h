/*
 * Prints how to install the machines' files and how to start kvapp.
 *
 * If each server has its own machine, its file is named kvapp.conf there, so the same start command
 * works on all machines. Servers that share a machine keep their original file names.
 */
#ifndef TOOLS_SETUP_INSTRUCTIONS_H
#define TOOLS_SETUP_INSTRUCTIONS_H

#include "tools/setup/cluster_directory.h"
#include "tools/setup/host_list.h"

struct instructions {
    FILE *out;
    const struct cluster_directory *directory;
    struct server_list servers; /* whose files are new */
    bool share_machines;        /* Two members of the cluster have the same host. */
    const char *data_dir;       /* in their files */
    bool restores;              /* They first get a backup. */
    bool has_shards;            /* The files have sections. */
};

/* Whether two of the members have the same host. */
bool instructions_find_shared_machine(const struct listed_member *members, size_t count);

void instructions_print_start(const struct instructions *instructions);

/* For running machines whose files have new keys (`kvapp cert --install`). */
void instructions_print_update(const struct instructions *instructions);

/* Prints the command that sets KVAPP_CONFIG, unless tools already find the administrator's file. */
void instructions_print_environment(const struct instructions *instructions);

#endif
