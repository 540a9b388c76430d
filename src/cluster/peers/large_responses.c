#include "cluster/peers/large_responses.h"

#include "base/limits.h"
#include "base/memory.h"

#include <stdlib.h>

struct large_response {
    struct large_response *next;
    struct forward_response rest; /* what is not sent yet */
    struct buf data;
    struct buf steps;
};

void large_responses_add(struct large_responses *responses, const struct forward_response *response,
                         struct buf *data)
{
    struct large_response *added = memory_new(1, sizeof *added);
    *added = (struct large_response){.rest = *response, .data = *data};
    *data = (struct buf){0};
    buf_append_slice(&added->steps, response->steps);
    added->rest.steps = buf_slice(&added->steps);
    added->rest.reply.data = buf_slice(&added->data);
    struct large_response **end = &responses->first;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = added;
    responses->size += added->data.size;
}

static void remove_first(struct large_responses *responses)
{
    struct large_response *first = responses->first;
    responses->first = first->next;
    responses->size -= first->data.size;
    buf_done(&first->data);
    buf_done(&first->steps);
    free(first);
}

void large_responses_send(struct large_responses *responses, struct send_buffer *out)
{
    /* A full part counts as a large send, whose end always causes another turn. */
    while (responses->first != NULL && send_buffer_size(out) < FRAME_SIZE_MAX / 2) {
        struct forward_response part;
        const bool is_last = !forward_response_split(&responses->first->rest, &part);
        forward_response_encode(is_last ? &responses->first->rest : &part, send_buffer_begin(out));
        send_buffer_end(out);
        if (is_last) {
            remove_first(responses);
        }
    }
}

void large_responses_clear(struct large_responses *responses)
{
    while (responses->first != NULL) {
        remove_first(responses);
    }
}
