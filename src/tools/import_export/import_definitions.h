/* Creates the function libraries, search indexes, aliases and synonyms of a file. */
#ifndef TOOLS_IMPORT_EXPORT_IMPORT_DEFINITIONS_H
#define TOOLS_IMPORT_EXPORT_IMPORT_DEFINITIONS_H

#include "tools/import_export/import_keys.h"
#include "tools/indexes/index_commands.h"

/* Loads a library, as library_load has returned it, into every shard. An existing library is
 * replaced only with keys->replaces. Otherwise it is added to keys->losses if it differs. After
 * IMPORT_REFUSED, keys->refusal says why. */
enum import_result import_function(struct import_keys *keys, struct slice library);

/* The same for one command of the file's list of indexes. */
enum import_result import_index(struct import_keys *keys, const struct index_command *command);

#endif
