/* Checks the limits and the meaning of a decoded command, before it is logged or executed. */
#ifndef STORE_COMMANDS_CHECK_H
#define STORE_COMMANDS_CHECK_H

#include "store/encoding/command.h"
#include "store/encoding/command_iterator.h"

/*
 * Checks limits and meaning. A command that fails gets this error as its reply and is not logged.
 * Returns 0, KV_ERR_COMMAND_UNKNOWN, KV_ERR_KEY_TOO_LARGE, KV_ERR_VALUE_TOO_LARGE or one of these:
 *
 *     KV_ERR_INVALID      a part that the operation does not have; a sequence that is 0, not above
 *                         `acknowledged`, or set without a session; DELETE_RANGE without a range;
 *                         options that contradict each other
 *     KV_ERR_MALFORMED    the commands of a batch or the arguments of a call
 *
 * The bounds of a range may be one byte longer than a key, since a LIST continues at such a bound.
 */
int command_check(const struct command *command);

/* As command_check, for the payload of a log entry, where a BATCH may be part of a series, and
 * which may be a JOIN. */
int command_check_logged(const struct command *command);

/* As command_check, for a command that need not fit a log entry. The value of a string may have
 * STRING_SIZE_MAX bytes, and a batch GUARDED_BATCH_COUNT_MAX commands. */
int command_check_large(const struct command *command);

/* Whether a command that passes command_check_large is too large for one entry or message. `count`
 * is the number of commands in it. */
bool command_needs_parts(struct slice bytes, size_t count);

/* ---- absolute expiry times ---- */

/*
 * While cluster time is ahead of the clocks, an absolute expiry time comes too early, and may even
 * delete the key immediately. The leader refuses such writes before it logs them, so applying the
 * log does not depend on this file.
 */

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
