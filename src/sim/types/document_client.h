/*
 * A Redis client that keeps a JSON document and a Bloom filter for a whole run, in a database that
 * the model ignores. Each transaction counts itself in the document, inserts a record into an array
 * of the newest ones, and adds the record's id to the filter. Its replies must show that
 *
 *   - each transaction is applied completely and at most once, and a refused one not at all;
 *   - the array and the filter have the last acknowledged record;
 *   - from level 11 on, a suggestion dictionary grows too, and ranks the new record first.
 *
 * In some runs the array outgrows a packed value, so that its elements are stored in a tree.
 */
#ifndef SIM_TYPES_DOCUMENT_CLIENT_H
#define SIM_TYPES_DOCUMENT_CLIENT_H

struct kv;

/* Whether a state has the client's keys. */
bool document_client_has_written(const struct kv *kv);

#endif
