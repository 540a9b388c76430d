#include "redis/state/resp/resp_scan.h"

#include "base/amounts.h"

static void end_line(struct resp_scanner *scanner)
{
    switch (scanner->is_null ? '_' : scanner->type) {
    case '$':
    case '=':
    case '!':
        scanner->skipped = scanner->number + strlen("\r\n");
        break;
    case '*':
    case '~':
    case '>':
        scanner->missing += scanner->number - 1;
        break;
    case '%':
        scanner->missing += 2 * scanner->number - 1;
        break;
    case '|': /* An attribute precedes the value that it describes. */
        scanner->missing += 2 * scanner->number;
        break;
    default:
        scanner->missing--;
    }
    *scanner = (struct resp_scanner){.missing = scanner->missing, .skipped = scanner->skipped};
}

size_t resp_scan(struct resp_scanner *scanner, struct slice bytes)
{
    size_t at = 0;
    scanner->missing += scanner->missing == 0 && bytes.size > 0;
    while (at < bytes.size && scanner->missing > 0) {
        if (scanner->skipped > 0) {
            const size_t size = least(scanner->skipped, bytes.size - at);
            at += size;
            scanner->skipped -= size;
            scanner->missing -= scanner->skipped == 0;
            continue;
        }
        const uint8_t byte = bytes.data[at++];
        if (scanner->type == 0) {
            scanner->type = byte;
        } else if (byte == '\n') {
            end_line(scanner);
        } else if (byte != '\r') { /* The result matters only if the line is a size. */
            scanner->is_null |= byte == '-';
            scanner->number = 10 * (scanner->number & UINT32_MAX) + (byte & 0xf);
        }
    }
    return at;
}

struct slice resp_take_value(struct slice *bytes)
{
    const struct slice value = slice_of(bytes->data, resp_scan(&(struct resp_scanner){0}, *bytes));
    *bytes = value.size == 0 ? *bytes : slice_after(*bytes, value.size);
    return value;
}

struct slice resp_elements(struct slice value, uint64_t *ret_count)
{
    *ret_count = 0;
    if (value.size == 0 || (value.data[0] != '*' && value.data[0] != '~')) {
        return slice_of(NULL, 0);
    }
    const uint8_t *end = memchr(value.data, '\n', value.size);
    const size_t size = end == NULL ? value.size : (size_t)(end - value.data) + 1;
    struct resp_scanner scanner = {0};
    (void)resp_scan(&scanner, slice_of(value.data, size));
    *ret_count = scanner.missing;
    return slice_after(value, size);
}
