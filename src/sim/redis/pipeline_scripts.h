/*
 * Scripts in the pipelines of Redis clients. Each script reads a number, adds one and writes the
 * sum. So no two scripts may read the same number, and every script with a reply must have added
 * exactly one. A few scripts also write so much that their effects take two entries, and some are
 * functions of a library that the pipeline loads first.
 */
#ifndef SIM_REDIS_PIPELINE_SCRIPTS_H
#define SIM_REDIS_PIPELINE_SCRIPTS_H

#include "store/encoding/command.h"

struct redis_pipeline;
struct workload;

struct redis_scripts {
    uint64_t asked;
    uint64_t refused; /* scripts that were not run, according to their reply */
    uint64_t logged;
    bool has_library;      /* A FUNCTION LOAD was acknowledged. */
    uint64_t series_index; /* the first entry of a script with two entries */
    int64_t series_number; /* the number that this script writes */
    struct buf answered;   /* u64 log indexes of the scripts whose reply has arrived */
};

/* Sometimes adds a script to the pipeline. */
void redis_scripts_add(struct redis_pipeline *pipeline);

/* For a FUNCTION LOAD, returns the number of a request in the same pipeline. Otherwise returns
 * 0. */
uint64_t redis_scripts_loaded(const struct command *command);

/* Whether a logged command may have the effects of a script. */
bool redis_scripts_wrote(const struct command *command);

/* Checks an applied entry. Returns false if it is not from a script. */
bool redis_scripts_applied(struct redis_scripts *scripts, struct workload *workload, uint64_t index,
                           const struct command *command);

/* Checks the number that a script returned. */
void redis_scripts_answered(struct redis_pipeline *pipeline, int64_t number);

#endif
