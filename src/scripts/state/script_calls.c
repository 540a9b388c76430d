#include "scripts/state/script_calls.h"

enum { LOOKED_MAX = 16 /* how many records may be between equal ones, so that they become one */ };

void script_calls_next(struct script_calls *calls)
{
    calls->begin = calls->records.size;
}

/* Returns a record of the present script, `number` of them before the last one; NULL: none. */
static struct script_call *record_at(const struct script_calls *calls, size_t number)
{
    const size_t size = (number + 1) * sizeof(struct script_call);
    return calls->records.size - calls->begin < size
               ? NULL
               : (struct script_call *)(calls->records.data + calls->records.size - size);
}

static void copy_kind(struct slice error, char ret_kind[SCRIPT_ERROR_SIZE])
{
    size_t size = 0;
    while (size < error.size && size < SCRIPT_ERROR_SIZE - 1 && error.data[size] > ' ') {
        ret_kind[size] = (char)error.data[size];
        size++;
    }
    ret_kind[size] = '\0';
}

void script_calls_add(struct script_calls *calls, const struct command_row *row, bool is_rejected,
                      struct slice reply, uint64_t duration_us)
{
    struct script_call call = {.row = row, .count = 1, .duration_us = duration_us};
    if (reply.size > 0 && reply.data[0] == '-') {
        call.outcome = is_rejected ? COMMAND_REJECTED : COMMAND_FAILED;
        call.error_count = 1;
        copy_kind(slice_after(reply, 1), call.error);
    }
    struct script_call *same = record_at(calls, 0);
    for (size_t i = 1; same != NULL && i < LOOKED_MAX; i++) {
        if (same->row == row && same->outcome == call.outcome &&
            strcmp(same->error, call.error) == 0) {
            same->count++;
            same->duration_us += duration_us;
            same->error_count += call.error_count;
            return;
        }
        same = record_at(calls, i);
    }
    buf_append(&calls->records, &call, sizeof call);
}

void script_calls_return_error(struct script_calls *calls, const char *error)
{
    char kind[SCRIPT_ERROR_SIZE];
    copy_kind(slice_of_string(error), kind);
    struct script_call *call = record_at(calls, 0);
    for (size_t i = 1; call != NULL; i++) {
        if (call->error_count > 0 && strcmp(call->error, kind) == 0) {
            call->error_count--;
            return;
        }
        call = record_at(calls, i);
    }
}
