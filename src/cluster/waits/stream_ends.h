/*
 * In an XREAD, "$" stands for the last id of a stream. A server that is far behind does not know
 * it, and asks the leader for the last entry of each such stream. Entries that are added later have
 * higher ids than this one.
 */
#ifndef CLUSTER_WAITS_STREAM_ENDS_H
#define CLUSTER_WAITS_STREAM_ENDS_H

#include "base/bytes.h"

/* Encodes the read that asks for these entries. Returns false if the XREAD has no "$". */
bool stream_ends_ask(struct slice xread, struct buf *ret_read);

/* Whether that read is small enough to be forwarded. */
bool stream_ends_fit_request(struct slice read);

/* Replaces each "$" of the XREAD by the id in `replies`, the data of the reply to that read. A "$"
 * is left unchanged if its key has another type. */
void stream_ends_fix(struct buf *xread, struct slice replies);

#endif
