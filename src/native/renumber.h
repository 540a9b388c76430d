/*
 * A native client does not know the feature level, so it sends the oldest number of a call that
 * accepts its arguments. The server substitutes the numbers of level 12 and later, because these
 * fix wrong results and keep the form of the reply.
 */
#ifndef NATIVE_RENUMBER_H
#define NATIVE_RENUMBER_H

#include "store/encoding/command.h"

/* Takes a checked command. If it or a call in its batch needs another number, `rewritten` gets the
 * bytes to submit. */
void renumber_calls(struct command *command, uint32_t level, struct buf *rewritten);

#endif
