/* Applies a server's founding record (config/program/founding_record.h) to its node, and keeps the
 * record up to date. */
#ifndef SERVER_PROCESS_FOUNDING_GUARD_H
#define SERVER_PROCESS_FOUNDING_GUARD_H

#include "config/program/founding_record.h"
#include "kvapp/node.h"

struct founding_guard {
    struct founding_record record;
    const char *generated_password; /* its path; NULL: there is none */
    bool has_recorded;
    bool has_recorded_split;
};

/* Chooses the default of the option `founding`. The log of `node_options` must be set. */
void founding_guard_init(struct founding_guard *guard, const struct options *options,
                         struct kvapp_node_options *node_options);

/* Call it after each turn. It writes the record before the first write can be acknowledged. */
void founding_guard_step(struct founding_guard *guard, const struct kvapp_node *node);

#endif
