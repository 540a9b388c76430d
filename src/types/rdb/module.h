/*
 * The values and data of Redis modules:
 *
 *     id │ { opcode │ number or string } │ RDB_MODULE_END
 *
 * The id has the name of the module's type, as nine letters of six bits, and a version of ten bits.
 */
#ifndef TYPES_RDB_MODULE_H
#define TYPES_RDB_MODULE_H

#include "types/rdb/value.h"

enum {
    MODULE_NAME_SIZE = 10, /* with the NUL */
    MODULE_TEXT_SIZE = 64,
};

/* Returns `text`, which describes a type that kvapp lacks: "MBbloomCF (cuckoo filter)". */
const char *rdb_describe_module_type(struct slice name, char text[MODULE_TEXT_SIZE]);

/* Returns the name of the type of the value that rdb_open_value has opened. It is in `room`. */
struct slice rdb_opened_module_name(const struct rdb_input *input, char room[MODULE_NAME_SIZE]);

/* Reads an id. Stores its name, and returns its version. */
unsigned rdb_read_module_name(struct rdb_input *input, char name[MODULE_NAME_SIZE]);

/* Skips what follows the id. */
void rdb_skip_module_data(struct rdb_input *input);

/* Reads what follows the id. Appends each opcode as a u8, and then a sized string or a u64. Stops
 * appending at 64 MiB. */
void rdb_read_module_data(struct rdb_input *input, struct buf *fields);

/* As rdb_open_value and rdb_read_value, for RDB_MODULE. */
enum rdb_kind rdb_open_module_value(struct rdb_input *input);
bool rdb_read_module_value(struct rdb_input *input, struct rdb_sink *sink);

/* Reads past a value of RDB_MODULE without decoding it, so no size limit applies. */
bool rdb_skip_module_value(struct rdb_input *input);

void rdb_put_module_id(struct buf *out, const char *name, unsigned version);

#endif
