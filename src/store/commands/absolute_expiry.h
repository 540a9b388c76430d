/*
 * While cluster time is ahead of the clocks, an absolute expiry time comes too early, and may even
 * delete the key immediately. The leader refuses such writes before it logs them, so applying the
 * log does not depend on this file.
 */
#ifndef STORE_COMMANDS_ABSOLUTE_EXPIRY_H
#define STORE_COMMANDS_ABSOLUTE_EXPIRY_H

#include "store/encoding/command_iterator.h"

struct map;

/* Whether one of these checked commands sets an absolute expiry time that would lose more than 1%
 * of its lifetime, if the cluster time `now_ms` is `ahead_ms` ahead of the clocks. */
bool absolute_expiry_comes_early(struct command_iterator commands, uint64_t now_ms,
                                 uint64_t ahead_ms);

/* The same for an encoded command, which may be the JOIN of commands that `map` has in an upload.
 */
bool absolute_expiry_comes_early_in(const struct map *map, struct slice command, uint64_t now_ms,
                                    uint64_t ahead_ms);

/* Why such a command is refused. */
extern const char absolute_expiry_sentence[];

#endif
