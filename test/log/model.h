/*
 * A model of the storage: after each append, truncation and vote, it records log and vote as a
 * moment. After a crash, the storage must recover one of the moments that its callbacks allow.
 */
#ifndef TEST_LOG_MODEL_H
#define TEST_LOG_MODEL_H

#include "scene.h"

enum { MODEL_INDEX_MAX = 160, MODEL_MOMENTS_MAX = 512 };

struct moment {
    uint64_t last;
    uint64_t terms[MODEL_INDEX_MAX + 1]; /* by index */
    uint64_t term;
    uint64_t voted_for;
    uint64_t ticket; /* the first ticket that flushed it; 0: not flushed */
};

struct model {
    size_t count;
    struct moment at[MODEL_MOMENTS_MAX];
};

/* One moment: what is there now. */
void model_begin(struct model *model, const struct moment *now);
struct moment *model_now(struct model *model);
bool model_full(const struct model *model);

/* Each calls the scene's storage and changes the model in the same way. */
void model_append(struct model *model, struct scene *scene, size_t payload_size);
void model_truncate(struct model *model, struct scene *scene, uint64_t from);
/* Records a reset that storage itself makes at its next start. */
void model_note_reset(struct model *model, uint64_t index, uint64_t term);
void model_reset(struct model *model, struct scene *scene, uint64_t index, uint64_t term);
void model_vote(struct model *model, struct scene *scene, uint64_t term, uint64_t voted_for);
void model_flush(struct model *model, struct scene *scene);

/*
 * Checks what a storage has recovered after a crash, before which `stored` was the newest reported
 * ticket. It must be a moment at or after this ticket, with all entries that were stored and not
 * truncated since. Returns it in *ret_now.
 */
void model_check(const struct model *model, struct scene *found, uint64_t stored,
                 struct moment *ret_now);

/* Reads every entry and compares it with the moment. */
void model_check_entries(const struct moment *moment, struct scene *scene, uint64_t first);

#endif
