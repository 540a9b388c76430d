/*
 * Verifies the files of an archive, and records the results in their catalog entries. A damaged
 * file does not make a call fail. If the place cannot be accessed, calls return false or
 * OBJECT_FAILED, with a message in place->error.
 */
#ifndef TOOLS_ARCHIVE_CHECKS_H
#define TOOLS_ARCHIVE_CHECKS_H

#include "tools/archive/catalog.h"

/* ---- log objects ---- */

/* Reads only the header. */
enum object_result check_header(struct catalog_object *object, struct backup_place *place,
                                struct archive_header *ret_header);

/* Records the result of object_input_open. */
void check_opened(struct catalog_object *object, const struct backup_place *place,
                  enum object_result result, const struct object_input *input);

/* Reads an open object and visits its entries, starting at index `from` and stopping at the first
 * damage. `visitor` may be NULL. Returns false if the visitor stopped early. */
bool check_entries(struct catalog_object *object, struct backup_place *place,
                   struct object_input *input, uint64_t from, struct history_visitor *visitor);

/* Reads every byte, and replaces all earlier findings. */
bool check_object(struct catalog_object *object, struct backup_place *place);

/* ---- backups ---- */

/* Reads only the beginning. */
bool check_facts(struct catalog_backup *backup, struct backup_place *place);

/* Reads every byte of a backup with facts, and replaces all earlier findings. `use` reads the file
 * at a path, and returns false with a message that begins with the path; if `use` is NULL,
 * backup_verify is called. */
typedef bool (*backup_use_fn)(void *context, const char *path, char *error, size_t error_size);
bool check_backup(struct catalog_backup *backup, struct backup_place *place, backup_use_fn use,
                  void *context);

#endif
