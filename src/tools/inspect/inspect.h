/*
 * `kvapp inspect` and `kvapp verify`.
 *
 *     inspect.c           prints an inspection as text; inspect_json.c: as JSON
 *     inspect_history.c   restorable ranges, searches, and the commands that follow one
 *     inspect_shards.c    repeats the inspection for each shard
 *     verify.c            prints the findings, also those of an archive or of several shards
 */
#ifndef TOOLS_INSPECT_INSPECT_H
#define TOOLS_INSPECT_INSPECT_H

#include "config/options.h"
#include "tools/common/exit_status.h"
#include "tools/data_reader/inspection.h"

struct history;
struct shard_places;

/* Both return the exit status of the program: EXIT_FAILED if there are findings, and EXIT_USAGE
 * also for a path that is not a data directory, and for output errors. */
int inspect_main(const struct options *options);
int verify_main(const struct options *options);

/* The same for the place of one cluster or shard. */
int inspect_place(const char *place, const struct options *options);
int verify_place(const char *word, const struct options *options);

int inspect_shards(const struct shard_places *places, const struct options *options);

/* Whether the options ask for a search of the writes. */
bool inspect_is_search(const struct options *options);
/* The rest of inspect_main for a search or an archive. */
int inspect_history(const char *place, const struct options *options);
/* Prints the restorable ranges as a section, or as a member of a JSON object. */
void inspect_print_ranges(const struct history *history, bool is_json);

/* Returns `exit_status`, or EXIT_USAGE with a message if the output could not be written. */
int inspect_flush(const char *name, int exit_status);

/* Frees the inspection after the subcommand `name` has printed it, and returns the exit status. */
int inspection_finish(struct inspection *inspection, const char *name);

/* Prints the finding in one line, with what a server does about it. */
void finding_print(const struct finding *finding);

/* Prints everything as one JSON document. The last arguments choose entries, as in
 * inspection_entries. */
void inspection_print_json(const struct inspection *inspection, uint64_t from, uint64_t to,
                           uint64_t limit);

#endif
