/*
 * Writes can make a document's text longer than one argument may be. Such a text is cut at commas,
 * and each part is loaded with its own KV.LOAD call. The first part is a valid document. Each later
 * part, with the mode MORE, has further children of the last container at some depth:
 *
 *     depth u8 │ the text of an array or an object
 *
 * So {"a":[1,2],"b":3} may become {"a":[1]}, then 1 [2], then 0 {"b":3}.
 */
#ifndef TYPES_JSON_TEXT_PARTS_H
#define TYPES_JSON_TEXT_PARTS_H

#include "types/dump/load.h"
#include "types/json/parser.h"

/* Reads an RDB string, and passes it to the sink, in parts if it exceeds STRING_SIZE_MAX. */
bool text_parts_read(struct rdb_input *input, struct rdb_sink *sink);

/* Whether the parsed part in load->prepared continues the key's document. If not, puts an error. */
bool text_part_check(struct store *store, const struct load *load, uint8_t depth,
                     const struct parsing *parsing);

/* Appends the children of a checked part. */
void text_part_append(struct store *store, struct load *load, uint8_t depth);

#endif
