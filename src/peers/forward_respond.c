/* The leader's response to a request that another server has forwarded: see forward.c. */
#include "peers/forward.h"

#include "node/node.h"
#include "peers/peers.h"
#include "wire/forward.h"

#include <stdio.h>

const char *out_of_memory_sentence(const struct result *result, char ret_text[OUT_OF_MEMORY_SIZE])
{
    if (!result->is_out_of_memory) {
        return result->sentence;
    }
    (void)snprintf(ret_text, OUT_OF_MEMORY_SIZE,
                   "command not allowed when used memory > 'maxmemory'. %s", result->sentence);
    return ret_text;
}

void forward_respond(struct caller *caller, const struct request *request,
                     const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct send_buffer *out = peers_reply_buffer(node->peers, request->context);
    if (out == NULL) {
        /* That server may still use an old connection from here, on which no response would ever
         * come. Close its own connection, so that both are made anew. */
        inbound_close(node->peers, request->context, PEER_MESSAGES);
        return;
    }
    char text[OUT_OF_MEMORY_SIZE];
    const char *sentence = out_of_memory_sentence(result, text);
    struct forward_response response = {
        .tag = request->id,
        .reply = result->reply,
        .sentence = sentence == NULL ? slice_of(NULL, 0) : slice_of_string(sentence),
    };
    for (struct forward_response part; forward_response_split(&response, &part);) {
        forward_response_encode(&part, send_buffer_begin(out));
        send_buffer_end(out);
    }
    forward_response_encode(&response, send_buffer_begin(out));
    send_buffer_end(out);
}
