/* Converts the parsed options of a server into struct kvapp_node_options. */
#ifndef SERVER_OPTION_CHECKS_SERVER_OPTIONS_H
#define SERVER_OPTION_CHECKS_SERVER_OPTIONS_H

#include "config/options.h"
#include "kvapp/node.h"

/*
 * Sets the fields of *node_options that `options` determine. Texts are borrowed from `options`.
 * Returns 0, or KV_ERR_INVALID with a message in `error` if there is no such timing mode, or if the
 * options do not say which member this server is. server_check.h finds timeouts that contradict
 * each other.
 */
int server_options_fill(const struct options *options, struct kvapp_node_options *node_options,
                        char *error, size_t error_size);

/* Sets the field of one option, if the option has a field and a value. */
void server_options_fill_field(const struct options *options, enum option_id id,
                               struct kvapp_node_options *node_options);

/* Receives an error about a combination of options. The sentence names them as on the command
 * line. */
typedef void (*server_sentence_fn)(void *context, const char *sentence);

/* Reports all timeouts that contradict each other. Returns their number. */
size_t server_options_check_timing(const struct options *options, server_sentence_fn mistake,
                                   void *context);

/* Sets only the fields that identify the server and its cluster. `kvapp restore` needs these,
 * too. */
int server_options_fill_member(const struct options *options,
                               struct kvapp_node_options *node_options, char *error,
                               size_t error_size);

#endif
