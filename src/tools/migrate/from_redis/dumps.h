/* Examines the results of DUMP: compares a key's value and expiry between servers, and finds the
 * JSON documents whose numbers kvapp would round. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_DUMPS_H
#define TOOLS_MIGRATE_FROM_REDIS_DUMPS_H

#include "store/encoding/losses.h"
#include "tools/connection/resp_channel.h"
#include "tools/import_export/fingerprint.h"

struct key_state {
    enum { KEY_ABSENT, KEY_PRESENT, KEY_UNREADABLE, KEY_OF_OTHER_SHARD } kind;
    struct hashing fingerprint;
    bool is_rounded;    /* a JSON document whose numbers kvapp would round */
    int64_t expires_ms; /* -1: never; 0: unknown, because Redis before 7.0 has no PEXPIRETIME */
};

/* Requests can be pipelined. key_state_read fails the channel after a transient error. */
void key_state_request(struct channel *channel, struct slice key);
bool key_state_read(struct channel *channel, uint64_t now_ms, struct key_state *ret_state);

bool key_states_equal(const struct key_state *at_source, const struct key_state *other);

/* ---- rounded numbers ---- */

#define ROUNDING_REASON "a number has more digits than a double, and is rounded"

/* Takes the result of DUMP for a key of any type. */
bool dump_is_rounded(struct slice dump);

/* Both add a loss for such a document. */
void document_find_rounding(struct slice text, uint64_t database, struct slice key,
                            struct losses *losses);
void dump_find_rounding(struct slice dump, uint64_t database, struct slice key,
                        struct losses *losses);

#endif
