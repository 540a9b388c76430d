/* The parts of COMMAND INFO from which cluster clients learn where to send a request. */
#ifndef REDIS_STATE_COMMAND_ROUTING_H
#define REDIS_STATE_COMMAND_ROUTING_H

#include <stddef.h>

struct command_row;
struct resp_writer;

/* Appends the tips, such as request_policy:all_shards. */
void routing_put_tips(const struct command_row *row, const struct resp_writer *writer);

/* Appends the key specifications. They are in the order of the keys in the command's syntax, and
 * the last one covers all remaining keys. */
void routing_put_key_specs(const struct command_row *row, const struct resp_writer *writer);
size_t routing_key_spec_count(const struct command_row *row);

/* Appends what a command does with a key, such as "RW access update", as a set. */
void routing_put_key_flags(const char *flags, const struct resp_writer *writer);

#endif
