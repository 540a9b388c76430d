/*
 * A model of the key-value store, written from the description of the commands. It shares no code
 * with src/store/kv, so that the two cannot share a bug. It keeps every version of every key,
 * so that a read can be checked at any index. Expiry also creates a version, at the first entry
 * whose time has reached the key's expiry time.
 */
#ifndef SIM_MODEL_MODEL_H
#define SIM_MODEL_MODEL_H

#include "store/encoding/command.h"

struct model;
struct model_uploads;

struct model_reply {
    int status;
    uint64_t revision;
    uint64_t count;
    struct slice data; /* valid until the next entry is applied */
    bool repeated; /* the entry repeats an earlier write of its session, so it gets the stored reply
                      or an error */
};

struct version {
    uint64_t index;
    bool present; /* false if the key was deleted or has expired */
    bool expired; /* the key has expired */
    struct slice value;
    uint64_t expires_ms; /* in cluster time; MODEL_NEVER: does not expire */
};

#define MODEL_NEVER UINT64_MAX

/* A key that expired because of the time of an entry. */
struct model_expired {
    struct slice key;
    struct version before;
};

/* Executes a feature's call at this cluster time, and returns its value (encoding/reply_value.h),
 * which is valid until the next call. Returns false for an unknown command. */
typedef bool model_call_fn(void *context, uint64_t time_ms, const struct command *command,
                           struct slice *ret_value);

struct model *model_new(model_call_fn *on_call, void *context);
void model_free(struct model *model);

/*
 * Applies entry `index` with its cluster time. `command` is empty for an entry without a command,
 * and must stay valid as long as the model.
 */
void model_apply(struct model *model, uint64_t index, uint64_t time_ms, struct slice command,
                 struct model_reply *ret_reply);

/* Returns the keys that expired with the last entry. They are valid until the next entry. */
size_t model_expired(const struct model *model, const struct model_expired **ret_expired);

const struct model_uploads *model_uploads_of(const struct model *model);

/*
 * Returns the version of the key at `index`, or NULL if it had never existed. *ret_until is the
 * last index with the same version, or UINT64_MAX.
 */
const struct version *model_at(const struct model *model, uint8_t database, struct slice key,
                               uint64_t index, uint64_t *ret_until);

#endif
