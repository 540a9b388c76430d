/*
 * The compact hashes of Redis 8.10, whose field names are a template that many keys can share. A
 * file has its templates before the keys. A DUMP payload contains its own.
 *
 *     RDB_TEMPLATE                         id │ count │ name │ …
 *     RDB_HASH_SHARED_TEMPLATE             id │ value │ …
 *     RDB_HASH_SHARED_TEMPLATE_LISTPACK    a listpack: id │ value │ …
 *     RDB_HASH_TEMPLATE                    names │ value │ …
 *     RDB_HASH_TEMPLATE_LISTPACK           names │ a listpack: an unused id │ value │ …
 *     names                                0 │ a listpack of names; or 1 │ count │ name │ …
 */
#ifndef TYPES_RDB_TEMPLATE_H
#define TYPES_RDB_TEMPLATE_H

#include "types/rdb/value.h"

/* Reads what follows RDB_TEMPLATE, and adds it to input->templates. */
void rdb_read_template(struct rdb_input *input);

/* As rdb_read_value, for the four types. */
bool rdb_read_template_hash(struct rdb_input *input, uint8_t type, struct rdb_sink *sink);

void rdb_templates_done(struct rdb_templates *templates);

#endif
