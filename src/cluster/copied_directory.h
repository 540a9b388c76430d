/*
 * A server whose data directory is a copy of a running server's (storage_is_copy). The original may
 * have voted and acknowledged writes after the copy was made. So the server neither votes nor
 * serves reads until it has caught up with a leader that the other voters confirm (raft/repair.c):
 *
 *     silent ──the leader returns a read index──► replicates ──entry of a later term──► votes
 *
 * Without a majority of other voters, nothing can show which writes the copy lacks. The server then
 * waits until an operator accepts the loss with `kvapp recover`.
 */
#ifndef CLUSTER_COPIED_DIRECTORY_H
#define CLUSTER_COPIED_DIRECTORY_H

#include <stddef.h>
#include <stdint.h>

struct kvapp_node;
struct storage_recovered;

/* Call it before Raft starts. For a copy, sets the loss bound in `restored`. */
void copied_directory_start(struct kvapp_node *node, struct storage_recovered *restored,
                            bool is_only_member);

/* Call it when server `from` has returned a read index. */
void copied_directory_note_read(struct kvapp_node *node, uint64_t from);

/* Returns the highest term that this server may have been in, for its hello. A leader rejects a
 * member whose term has fallen, but a server that knows that it runs on a copy can safely catch up.
 */
uint64_t copied_directory_highest_term(const struct kvapp_node *node);

/* Writes what the server waits for, and the remedy. Returns false if it does not run on a copy. */
bool copied_directory_explain(const struct kvapp_node *node, char *text, size_t size);

#endif
