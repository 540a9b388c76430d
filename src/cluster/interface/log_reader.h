/* Lets a front read log marks and committed entries for archivers (wire/native_frames/log.h). */
#ifndef CLUSTER_INTERFACE_LOG_READER_H
#define CLUSTER_INTERFACE_LOG_READER_H

#include "log/storage.h"
#include "wire/native_frames/log.h"

struct kvapp_node;

/*
 * Fills in the response to LOG_MARK from the present state, except for `asked_ms`. Call it when a
 * linearizable read has ended. Returns false if the applied index cannot be a mark: try again in a
 * later turn.
 */
bool log_reader_mark(struct kvapp_node *node, const struct log_request *request,
                     struct log_response *ret_response);

/* Starts a LOG_READ, which cannot be cancelled. Returns 0, and read->on_done follows; or an error
 * with a static sentence. */
int log_reader_start(struct kvapp_node *node, const struct log_request *request,
                     struct storage_read *read, const char **ret_sentence);

#endif
