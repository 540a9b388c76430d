/*
 * Compares the specification (the pages that docs/PROTOCOL.md lists) with the code: the layout of
 * every message, of commands, replies and log entries, and the tables of operations, calls and
 * errors.
 *
 * Usage: test_protocol PAGE...
 *        test_protocol --call-numbers    prints that page
 */
#include "base/hash.h"
#include "layout.h"
#include "log/entry.h"
#include "messages.h"
#include "store/commands/call.h"
#include "wire/peer_frames/membership.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ROUNDS = 50, PARTS_ALL = (1 << 15) - 1 };

/* Compares what the document and the code say of the same bytes. */
static void assert_layout(const char *document, const char *name, struct slice bytes,
                          const struct buf *expected)
{
    struct buf text = {0};
    layout_text(document, name, bytes, &text);
    if (!slice_equal(buf_slice(&text), buf_slice(expected))) {
        fail_msg("table %s gives\n%.*s\nand the code\n%.*s", name, (int)text.size, text.data,
                 (int)expected->size, expected->data);
    }
    buf_done(&text);
}

/* The name that the document gives to a type of message. */
static void message_name(const char *document, int type, char ret_name[32])
{
    const char *table = strstr(document, "\n| message type | message |");
    assert_non_null(table);
    char row[24];
    snprintf(row, sizeof row, "\n| %d | ", type);
    const char *at = strstr(table, row);
    if (at == NULL || sscanf(at + strlen(row), "%31[A-Za-z]", ret_name) != 1) {
        fail_msg("the document does not name message type %d", type);
    }
}

static void every_message_has_the_described_layout(void **state)
{
    const char *document = *state;
    struct prng prng;
    prng_init(&prng, 1);
    struct buf arena = {0};
    for (int kind = 0; kind < MESSAGE_KIND_COUNT; kind++) {
        if (!message_kind_is_known(kind)) {
            continue;
        }
        char name[32] = "";
        message_name(document, kind, name);
        for (int round = 0; round < ROUNDS; round++) {
            struct message message;
            struct buf frame = {0};
            struct buf expected = {0};
            message_random(&prng, (enum message_kind)kind, &arena, &message);
            message_encode(&message, &frame);
            message_text(&message, &expected);
            assert_layout(document, name,
                          slice_of(frame.data + FRAME_HEADER_SIZE, frame.size - FRAME_HEADER_SIZE),
                          &expected);
            buf_done(&frame);
            buf_done(&expected);
        }
    }
    buf_done(&arena);
}

static void a_frame_has_the_described_layout(void **state)
{
    struct buf frame = {0};
    struct buf expected = {0};
    status_request_encode(7, &frame);
    struct slice payload = slice_of(frame.data + FRAME_HEADER_SIZE, 8);
    text_put_number(&expected, "magic", 0xCB);
    text_put_number(&expected, "version", 1);
    text_put_number(&expected, "message_type", FRAME_STATUS_REQUEST);
    text_put_number(&expected, "size", payload.size);
    text_put_number(&expected, "payload_hash",
                    hash_bytes_seeded(payload.data, payload.size, get_u64(frame.data)));
    text_put_number(&expected, "header_hash", hash_bytes(frame.data, 16));
    text_put_bytes(&expected, "payload", payload);
    assert_layout(*state, "Frame", buf_slice(&frame), &expected);
    buf_done(&frame);
    buf_done(&expected);
}

static void a_membership_has_the_described_layout(void **state)
{
    for (uint32_t level = 0; level <= LEVEL_NEWEST; level += LEVEL_NEWEST) {
        const struct raft_membership membership = {
            .count = 2,
            .joint = true,
            .level = level,
            .members = {{.id = 1, .voter = true, .incarnation = 7, .address = "127.0.0.1:8080"},
                        {.id = 4, .voter_old = true, .address = "127.0.0.1:8084"}},
        };
        struct buf bytes = {0};
        struct buf expected = {0};
        membership_encode(&membership, &bytes);
        membership_text(&membership, &expected);
        assert_layout(*state, "Membership", buf_slice(&bytes), &expected);
        buf_done(&bytes);
        buf_done(&expected);
    }
}

static void an_entry_has_the_described_layout(void **state)
{
    const struct entry entry = {.index = 1000,
                                .term = 5,
                                .time_ms = 1700000000123,
                                .kind = ENTRY_COMMAND,
                                .payload = slice_of_string("payload")};
    uint8_t bytes[ENTRY_HEADER_SIZE + 7];
    entry_encode(&entry, bytes);
    struct buf expected = {0};
    text_put_number(&expected, "checksum", hash_bytes(bytes + 8, sizeof bytes - 8));
    text_put_number(&expected, "index", entry.index);
    text_put_number(&expected, "term", entry.term);
    text_put_number(&expected, "time_ms", entry.time_ms);
    text_put_number(&expected, "size", entry.payload.size);
    text_put_number(&expected, "kind", 1);
    text_put_bytes(&expected, "payload", entry.payload);
    assert_layout(*state, "Entry", slice_of(bytes, sizeof bytes), &expected);
    buf_done(&expected);
}

static void data_of_replies_have_the_described_layout(void **state)
{
    struct buf bytes = {0};
    struct buf expected = {0};
    key_stat_encode(
        &(struct key_stat){.create = 1, .modify = 2, .version = 3, .expires_ms = 4, .now_ms = 5},
        &bytes);
    text_put_number(&expected, "create", 1);
    text_put_number(&expected, "modify", 2);
    text_put_number(&expected, "version", 3);
    text_put_number(&expected, "expires_ms", 4);
    text_put_number(&expected, "now_ms", 5);
    assert_layout(*state, "KeyStat", buf_slice(&bytes), &expected);

    buf_clear(&bytes);
    buf_clear(&expected);
    lcs_match_encode(&(struct lcs_match){.first = {1, 3}, .last = {2, 4}}, &bytes);
    text_put_number(&expected, "key_first", 1);
    text_put_number(&expected, "key_last", 2);
    text_put_number(&expected, "target_first", 3);
    text_put_number(&expected, "target_last", 4);
    assert_layout(*state, "LcsMatch", buf_slice(&bytes), &expected);
    buf_done(&bytes);
    buf_done(&expected);
}

/* ---- commands ---- */

/* The names of a command's parts, by the bits of enum command_flag. */
static const char *const part_names[] = {
    "session", "expect", "limit", "key",    "value",   "end",      "prefix",    "options",
    "expiry",  "number", "last",  "target", "pattern", "commands", "arguments",
};

static void put_part(const struct command *command, unsigned part, struct buf *out)
{
    const struct slice strings[] = {
        [3] = command->key,       [4] = command->value,      [5] = command->end,
        [6] = command->prefix,    [11] = command->target,    [12] = command->pattern,
        [13] = command->commands, [14] = command->arguments,
    };
    switch (1U << part) {
    case COMMAND_SESSION:
        text_put_number(out, "session", command->session);
        text_put_number(out, "sequence", command->sequence);
        text_put_number(out, "acknowledged", command->acknowledged);
        return;
    case COMMAND_EXPECT:
        text_put_number(out, "expect", command->expected_revision);
        return;
    case COMMAND_LIMIT:
        text_put_number(out, "limit", command->limit);
        return;
    case COMMAND_OPTIONS:
        text_put_number(out, "options", command->options);
        return;
    case COMMAND_EXPIRY:
        text_put_number(out, "expiry", command->expiry.kind);
        text_put_signed(out, "expiry_ms", command->expiry.ms);
        return;
    case COMMAND_NUMBER:
        text_put_signed(out, "number", command->number);
        return;
    case COMMAND_LAST:
        text_put_signed(out, "last", command->last);
        return;
    default:
        text_put_bytes(out, part_names[part], strings[part]);
    }
}

static void commands_have_the_described_layout(void **state)
{
    const struct slice a = slice_of_string("a");
    const struct slice b = slice_of_string("bb");
    const struct command commands[] = {
        {.operation = OPERATION_PUT,
         .session = 7,
         .sequence = 6,
         .acknowledged = 5,
         .key = a,
         .has_expected = true,
         .expected_revision = 4,
         .value = b,
         .options = OPTION_PRESENT,
         .expiry = {EXPIRY_AFTER, 1000}},
        {.operation = OPERATION_SCAN, .limit = 9, .key = a, .end = b, .prefix = a},
        {.operation = OPERATION_GET_RANGE, .key = a, .number = -3, .last = -1},
        {.operation = OPERATION_RENAME, .key = a, .target = b},
        {.operation = OPERATION_MATCH, .key = a, .pattern = b},
        {.operation = OPERATION_BATCH, .commands = b},
        {.operation = OPERATION_CALL, .number = 101, .arguments = b},
    };
    unsigned seen = 0;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        struct buf bytes = {0};
        struct buf expected = {0};
        command_encode(&commands[i], &bytes);
        unsigned parts = get_u16(bytes.data + 1);
        text_put_number(&expected, "operation", commands[i].operation);
        text_put_number(&expected, "parts", parts);
        text_put_number(&expected, "database", commands[i].database);
        for (unsigned part = 0; part < sizeof part_names / sizeof part_names[0]; part++) {
            if ((parts >> part & 1) != 0) {
                put_part(&commands[i], part, &expected);
            }
        }
        assert_layout(*state, "Command", buf_slice(&bytes), &expected);
        seen |= parts;
        buf_done(&bytes);
        buf_done(&expected);
    }
    assert_int_equal(seen, PARTS_ALL);
}

/* Whether a command with exactly these parts, all of them empty, can be decoded. */
static bool parts_decode(enum operation operation, unsigned parts)
{
    static const uint8_t sizes[] = {24, 8, 4, 4, 4, 4, 4, 4, 9, 8, 8, 4, 4, 4, 4};
    uint8_t bytes[128] = {(uint8_t)operation, (uint8_t)parts, (uint8_t)(parts >> 8)};
    size_t size = 4;
    for (unsigned part = 0; part < sizeof sizes; part++) {
        size += (parts >> part & 1) != 0 ? sizes[part] : 0;
    }
    struct command command;
    return command_decode(slice_of(bytes, size), &command) == 0;
}

static void put_part_names(struct buf *out, unsigned parts)
{
    const char *comma = "";
    for (unsigned part = 0; part < sizeof part_names / sizeof part_names[0]; part++) {
        if ((parts >> part & 1) != 0) {
            buf_print(out, "%s%s", comma, part_names[part]);
            comma = ", ";
        }
    }
    buf_print(out, "%s| ", parts != 0 ? " " : "");
}

static void the_document_lists_every_operation_with_its_parts(void **state)
{
    for (int operation = 0; strcmp(operation_name((enum operation)operation), "unknown") != 0;
         operation++) {
        unsigned required = PARTS_ALL;
        unsigned allowed = 0;
        for (unsigned parts = 0; parts <= PARTS_ALL; parts++) {
            if (parts_decode((enum operation)operation, parts)) {
                required &= parts;
                allowed |= parts;
            }
        }
        struct buf row = {0};
        buf_print(&row, "\n| %d | %s | ", operation, operation_name((enum operation)operation));
        put_part_names(&row, required);
        put_part_names(&row, allowed & ~required);
        buf_put_u8(&row, 0);
        if (strstr(*state, (const char *)row.data) == NULL) {
            fail_msg("the document has no row%s", row.data);
        }
        buf_done(&row);
    }
}

/* ---- calls ---- */

/* "xgroup|create" becomes "XGROUP CREATE". */
static void put_call_name(struct buf *out, const struct command_row *command)
{
    for (const char *letter = command->name; *letter != '\0'; letter++) {
        buf_put_u8(out, (uint8_t)(*letter == '|' ? ' ' : toupper((unsigned char)*letter)));
    }
}

static void put_call_row(struct buf *out, const struct command_row *command, unsigned number,
                         unsigned level)
{
    if (number == 0) {
        return;
    }
    buf_print(out, "| %u | ", number);
    put_call_name(out, command);
    buf_print(out, " | %u |", level > LEVEL_FLOOR ? level : LEVEL_FLOOR);
    if (number != command->number) {
        buf_print(out, " %u", command->number);
    }
    buf_print(out, " |\n");
}

/* Writes docs/reference/call-numbers.md as a string. */
static void put_call_numbers(struct buf *out)
{
    buf_print(out, "# Call numbers\n\n"
                   "<!-- Generated from the command rows by ./dev docs. Do not edit. -->\n\n"
                   "A [call](native-calls.md) returns REFUSED while the cluster is below its "
                   "feature level. A [revised call](native-calls.md#revised-calls) also has the "
                   "number that it replaces.\n\n"
                   "| number | command | level | first number |\n|---|---|---|---|\n");
    const struct command_row *command;
    for (size_t i = 0; (command = call_at(i)) != NULL; i++) {
        put_call_row(out, command, command->number, command->level);
        put_call_row(out, command, command->newer.number, command->newer.level);
        put_call_row(out, command, command->newest.number, command->newest.level);
    }
    buf_put_u8(out, 0);
}

static void the_document_lists_every_call(void **state)
{
    struct buf page = {0};
    put_call_numbers(&page);
    if (strstr(*state, (const char *)page.data) == NULL) {
        fail_msg("docs/reference/call-numbers.md is out of date: run ./dev docs");
    }
    buf_done(&page);
}

static void assert_revision_is_explained(const char *section, const struct command_row *command,
                                         unsigned number)
{
    struct buf call = {0};
    put_call_name(&call, command);
    buf_print(&call, " %u", number);
    buf_put_u8(&call, 0);
    if (number != 0 && strstr(section, (const char *)call.data) == NULL) {
        fail_msg("\"Revised calls\" does not say what is new in %s", call.data);
    }
    buf_done(&call);
}

static void the_document_explains_every_revised_call(void **state)
{
    const char *section = strstr(*state, "\n## Revised calls\n");
    assert_non_null(section);
    const struct command_row *command;
    for (size_t i = 0; (command = call_at(i)) != NULL; i++) {
        assert_revision_is_explained(section, command, command->newer.number);
        assert_revision_is_explained(section, command, command->newest.number);
    }
}

/* ---- errors ---- */

static void the_document_lists_every_error(void **state)
{
    for (int err = -1; strcmp(kvapp_err_name(err), "UNKNOWN") != 0; err--) {
        char row[256];
        snprintf(row, sizeof row, "\n| %d | %s | %s | ", err, kvapp_err_name(err),
                 kvapp_err_sentence(err));
        if (strstr(*state, row) == NULL) {
            fail_msg("the document has no row%s", row);
        }
    }
}

/* Returns the pages as one string, or NULL if one cannot be opened. */
static char *read_document(char **paths, int count)
{
    struct buf text = {0};
    for (int i = 0; i < count; i++) {
        FILE *file = fopen(paths[i], "rb");
        if (file == NULL) {
            perror(paths[i]);
            buf_done(&text);
            return NULL;
        }
        size_t size = 0;
        do {
            size = fread(buf_reserve(&text, 4096), 1, 4096, file);
            text.size += size;
        } while (size > 0);
        (void)fclose(file);
    }
    buf_put_u8(&text, 0);
    return (char *)text.data;
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--call-numbers") == 0) {
        struct buf page = {0};
        put_call_numbers(&page);
        const bool has_failed = fputs((const char *)page.data, stdout) == EOF;
        buf_done(&page);
        return has_failed;
    }
    char *document = argc > 1 ? read_document(argv + 1, argc - 1) : NULL;
    if (document == NULL) {
        fprintf(stderr, "usage: %s PAGE...\n", argv[0]);
        return 2;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(a_frame_has_the_described_layout, document),
        cmocka_unit_test_prestate(every_message_has_the_described_layout, document),
        cmocka_unit_test_prestate(a_membership_has_the_described_layout, document),
        cmocka_unit_test_prestate(an_entry_has_the_described_layout, document),
        cmocka_unit_test_prestate(data_of_replies_have_the_described_layout, document),
        cmocka_unit_test_prestate(commands_have_the_described_layout, document),
        cmocka_unit_test_prestate(the_document_lists_every_operation_with_its_parts, document),
        cmocka_unit_test_prestate(the_document_lists_every_call, document),
        cmocka_unit_test_prestate(the_document_explains_every_revised_call, document),
        cmocka_unit_test_prestate(the_document_lists_every_error, document),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    free(document);
    return failed;
}
