/* Describes a logged call in human-readable form, for inspecting a log. */
#ifndef ETCD_STATE_DESCRIBE_H
#define ETCD_STATE_DESCRIBE_H

#include "store/encoding/command.h"

/* Appends a space and a key or value, in a form that is safe to show. */
typedef void etcd_word_writer(struct buf *out, struct slice bytes);

/* Appends what follows the name of the call, which has passed command_check_logged. */
void etcd_call_describe(const struct command *call, etcd_word_writer *put_word, struct buf *out);

#endif
