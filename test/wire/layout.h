/*
 * Decodes bytes by the layouts in the specification: the tables whose second column is "type".
 * docs/reference/native-protocol.md explains the types under "How to read the tables".
 */
#ifndef TEST_WIRE_LAYOUT_H
#define TEST_WIRE_LAYOUT_H

#include "base/bytes.h"

/*
 * Appends a line for each field of table `name`, as message_text does. Fails the test if the table
 * is missing or wrong, or if `bytes` are not exactly what it describes.
 */
void layout_text(const char *document, const char *name, struct slice bytes, struct buf *out);

#endif
