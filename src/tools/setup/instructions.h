/*
 * Prints how to copy the servers' files and how to start the servers.
 *
 * On a machine of its own, a server's file is named kvapp.conf, so one start command fits all
 * machines. Servers that share a machine keep the names of their files.
 */
#ifndef TOOLS_SETUP_INSTRUCTIONS_H
#define TOOLS_SETUP_INSTRUCTIONS_H

#include "tools/setup/cluster_directory.h"

struct instructions {
    FILE *out;
    const struct cluster_directory *directory;
    struct address_list servers; /* whose files are new */
    bool share_machines;         /* Two members of the cluster have the same host. */
    bool have_data_dir;          /* Their files set data-dir. */
};

/* Whether two of the members have the same host. */
bool instructions_find_shared_machine(const struct address_list *members);

void instructions_print_start(const struct instructions *instructions);

/* For running servers whose files have new certificates (install.h). */
void instructions_print_update(const struct instructions *instructions);

#endif
