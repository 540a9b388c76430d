/* Lists the row tables of the commands that a connection executes itself, and dispatches these
 * commands. */
#include "redis/execute.h"

#include "base/amounts.h"
#include "base/slots.h"
#include "redis/members.h"
#include "server/connections/front.h"

#include <inttypes.h>
#include <stdio.h>

extern const struct command_rows redis_acl_rows, redis_admin_rows, redis_blocked_rows,
    redis_client_rows, redis_config_rows, redis_connection_rows, redis_debug_rows, redis_info_rows,
    redis_latency_rows, redis_memory_rows, redis_monitor_rows, redis_pause_rows, redis_pubsub_rows,
    redis_replication_rows, redis_sentinel_rows, redis_server_rows, redis_slowlog_rows,
    redis_tracking_rows, redis_transactions_rows, redis_wait_rows;

const struct command_rows *const redis_front_rows[] = {
    &redis_acl_rows,     &redis_admin_rows,       &redis_blocked_rows,      &redis_client_rows,
    &redis_config_rows,  &redis_connection_rows,  &redis_debug_rows,        &redis_info_rows,
    &redis_latency_rows, &redis_memory_rows,      &redis_monitor_rows,      &redis_pause_rows,
    &redis_pubsub_rows,  &redis_replication_rows, &redis_sentinel_rows,     &redis_server_rows,
    &redis_slowlog_rows, &redis_tracking_rows,    &redis_transactions_rows, &redis_wait_rows,
    &redis_command_rows, &redis_container_rows,   &redis_refused_rows,      NULL,
};

void redis_execute(struct client_connection *connection, const struct command_row *row,
                   const struct resp_request *request, const struct resp_writer *writer)
{
    if (members_mode(connection->front, connection) == KVAPP_REDIS_STANDALONE &&
        strcmp(row->group, "cluster") == 0) {
        resp_error(writer, "ERR This instance has cluster support disabled");
        return;
    }
    const struct raw_request words = redis_words(row, request);
    const size_t size_before = writer->out->size;
    subject_set_words(&words);
    if (row->redis->execute != NULL) {
        const struct handler_call call = {
            connection, redis_of(connection), connection->front, row, request, writer};
        row->redis->execute(&call);
    } else if (row->redis->refusal != NULL) {
        resp_error(writer, "ERR %s", row->redis->refusal);
    } else {
        row->redis->describe(redis_index_of(connection->front), request, writer);
    }
    subject_set_words(NULL);
    connection->front->redis->local_bytes += minus(writer->out->size, size_before);
}

void cmd_ok(const struct handler_call *call)
{
    resp_status(call->writer, "OK");
}

bool redis_redirect_write(const struct client_connection *connection, const struct command_row *row,
                          const struct resp_request *request, const struct resp_writer *writer)
{
    const struct front *front = connection->front;
    if (!redis_may_write(row) || front->options->redis_writes == KVAPP_REDIS_FORWARD ||
        view_is_leader(front->node) || connection->console.is_active) {
        return false;
    }
    struct member_address leader;
    if (view_leader(front->node) == 0 ||
        !(connection->is_at_direct_port ? members_find_direct_leader(front, &leader)
                                        : members_find_leader(front, &leader))) {
        redis_error_of(KV_ERR_NO_LEADER, NULL, writer);
    } else if (front->options->redis_writes == KVAPP_REDIS_MOVED) {
        size_t place = 0;
        size_t key_count = redis_keys(row, request, &place, 1);
        unsigned slot = key_count == 0 ? 0 : key_slot(request->arguments[place]);
        /* Clients split the address at its last colon, and do not remove brackets. */
        resp_error(writer, "MOVED %u %s:%u", slot, leader.host, leader.port);
    } else {
        resp_error(writer, "READONLY You can't write against a read only replica.");
    }
    return true;
}

void refuse_subcommand(const struct resp_request *request, const char *command,
                       const struct resp_writer *writer)
{
    const struct slice name = request->arguments[1];
    resp_error(writer,
               "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
               name.size < 128 ? (int)name.size : 128, (const char *)name.data, command);
}

struct request_secrets redis_secrets_of(const struct front *front, const struct command_row *row,
                                        const struct resp_request *request)
{
    return request_secrets_of(row, request,
                              row != NULL && redis_runs_script(row) &&
                                  front->redis->scripting->has_secrets(front, row, request));
}

void put_number_string(const struct resp_writer *writer, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    resp_bulk_string(writer, text);
}

void put_text_and_free(const struct resp_writer *writer, struct buf *text)
{
    resp_verbatim(writer, buf_slice(text));
    buf_done(text);
}

void redis_substitute(struct handler_call *call, struct resp_request request)
{
    call->front->redis->substitute = request;
    call->request = &call->front->redis->substitute;
    call->redis->request.form.row = redis_find(redis_index_of(call->front), &request);
}

struct resp_request redis_prepared_request(struct front *front, const struct slice *first,
                                           size_t count, struct slice rest)
{
    struct buf *words = &front->redis->prepared_words;
    buf_clear(words);
    buf_append(words, first, count * sizeof *first);
    for (struct reader reader = reader_of(rest); reader.left > 0; count++) {
        const struct slice word = reader_sized(&reader);
        buf_append(words, &word, sizeof word);
    }
    return (struct resp_request){.arguments = (const struct slice *)words->data, .count = count};
}
