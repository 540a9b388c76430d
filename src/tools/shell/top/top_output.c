/* Prints the client activity of all servers. */
#include "tools/shell/top/top_report.h"

#include "base/escape.h"
#include "store/values/value_kind.h"
#include "tools/shell/table.h"

enum {
    ROWS_MAX = 10,   /* of each table */
    TABLE_LINES = 2, /* an empty line and the titles */
    TABLES = TOP_TYPE_MEMORY,
};

#define RATES                                                                                      \
    {"READS/S", "reads_per_second", COLUMN_NUMBER},                                                \
    {                                                                                              \
        "WRITES/S", "writes_per_second", COLUMN_NUMBER                                             \
    }

static const struct column columns[TABLES][5] = {
    [TOP_KEYS] = {RATES, {"KEY", "label", COLUMN_TEXT}},
    [TOP_PREFIXES] = {RATES, {"KEYS WITH PREFIX", "label", COLUMN_TEXT}},
    [TOP_CLIENTS] = {RATES, {"CLIENT", "label", COLUMN_TEXT}},
    [TOP_LARGE_KEYS] = {{"BYTES", "bytes", COLUMN_NUMBER},
                        {"TYPE", "type", COLUMN_NUMBER},
                        {"LARGEST KEYS", "label", COLUMN_TEXT}},
    [TOP_PREFIX_MEMORY] = {{"MEMORY", "bytes", COLUMN_SIZE},
                           {"SHARE", "share", COLUMN_PERCENT},
                           {"KEYS", "keys", COLUMN_NUMBER},
                           {"LARGEST PREFIXES", "label", COLUMN_TEXT}},
    [TOP_COMMANDS] = {{"CALLS/S", "calls_per_second", COLUMN_NUMBER},
                      {"MS EACH", "ms_each", COLUMN_NUMBER},
                      {"TIME", "share", COLUMN_PERCENT},
                      {"COMMAND", "label", COLUMN_TEXT}},
};

static const char *type_name(const struct top_row *row)
{
    return row->numbers[1] < (double)VALUE_TYPES ? value_type_name((enum value_type)row->numbers[1])
                                                 : "unknown";
}

static bool is_etcd(const struct top_row *row)
{
    return row->database == KVAPP_ACTIVITY_ETCD_DATABASE;
}

static double ms_each(const struct top_row *row)
{
    return row->numbers[1] * 1000 / row->numbers[0];
}

/* ---- JSON ---- */

/* The words of a client's name, which contain no spaces. */
static void set_client(json_t *object, struct slice name)
{
    static const char *const names[] = {"address", "user", "name"};
    for (size_t i = 0; i < 3; i++) {
        const uint8_t *blank = name.size == 0 ? NULL : memchr(name.data, ' ', name.size);
        const size_t size = blank == NULL || i == 2 ? name.size : (size_t)(blank - name.data);
        struct buf word = {0};
        buf_append(&word, name.data, size);
        buf_put_u8(&word, 0);
        output_set(object, names[i],
                   size == 0 ? json_null() : output_json_text((const char *)word.data));
        buf_done(&word);
        const size_t used = size < name.size ? size + 1 : size;
        name = slice_of(name.data + used, name.size - used);
    }
}

/* Calls of etcd's clients come as Redis commands with a prefix, which older programs show, too. */
static const char *protocol_of(const struct top_row *row)
{
    if (slice_has_prefix(buf_slice(&row->name), slice_of_string("etcd."))) {
        return "etcd";
    }
    return row->is_native ? "native" : "redis";
}

static json_t *row_json(struct output *output, enum top_kind kind, const struct top_row *row)
{
    json_t *object = json_object();
    const struct slice name = buf_slice(&row->name);
    switch (kind) {
    case TOP_CLIENTS:
        set_client(object, name);
        break;
    case TOP_COMMANDS:
        output_set_bytes(output, object, "command", name);
        output_set(object, "protocol", json_string(protocol_of(row)));
        output_set(object, "calls_per_second", json_real(row->numbers[0]));
        output_set(object, "ms_each", json_real(ms_each(row)));
        return object;
    case TOP_TYPE_MEMORY:
        output_set_bytes(output, object, "type", name);
        break;
    case TOP_PREFIXES:
    case TOP_PREFIX_MEMORY:
        output_set_bytes(output, object, "prefix", name);
        break;
    default:
        output_set_bytes(output, object, "key", name);
        break;
    }
    if (kind != TOP_CLIENTS) {
        output_set_number(object, "database", is_etcd(row) ? 0 : row->database);
    }
    if (top_kind_is_size(kind)) {
        output_set(object, "keyspace", json_string(is_etcd(row) ? "etcd" : "redis"));
        output_set_number(object, "bytes", (uint64_t)row->numbers[0]);
    }
    if (kind == TOP_LARGE_KEYS) {
        output_set(object, "type", json_string(type_name(row)));
    } else if (top_kind_is_size(kind)) {
        output_set_number(object, "keys", (uint64_t)row->numbers[1]);
    } else {
        output_set(object, "reads_per_second", json_real(row->numbers[0]));
        output_set(object, "writes_per_second", json_real(row->numbers[1]));
    }
    return object;
}

static json_t *scan_json(const struct top_report *report)
{
    if (!report->scan.is_known) {
        return json_null();
    }
    json_t *object = json_pack("{s:b}", "complete", !top_report_is_scanning(report));
    output_set_number(object, "scanned", report->scan.scanned);
    output_set_number(object, "total", report->scan.total);
    return object;
}

json_t *top_output_json(struct output *output, const struct top_report *report)
{
    static const char *const names[TOP_KINDS] = {
        [TOP_KEYS] = "keys",
        [TOP_PREFIXES] = "prefixes",
        [TOP_CLIENTS] = "clients",
        [TOP_LARGE_KEYS] = "largest_keys",
        [TOP_COMMANDS] = "commands",
        [TOP_PREFIX_MEMORY] = "memory_by_prefix",
        [TOP_TYPE_MEMORY] = "memory_by_type",
    };
    json_t *object = json_pack("{s:b}", "ok", 1);
    json_t *servers = json_array();
    for (size_t i = 0; i < report->server_count; i++) {
        const struct top_server *server = &report->servers[i];
        output_add(servers,
                   json_pack("{s:s, s:o}", "address", server->address, "error",
                             server->status == 0 ? json_null() : output_json_text(server->error)));
    }
    output_set(object, "servers", servers);
    output_set(object, "reads_per_second", json_real(report->reads));
    output_set(object, "writes_per_second", json_real(report->writes));
    output_set_number(object, "key_count", report->keys);
    output_set_number(object, "keys_looked_at", report->visited);
    output_set(object, "memory_scan", scan_json(report));
    output_set(
        object, "omitted",
        json_pack("{s:b, s:b}", "databases", report->omits_databases, "etcd", report->omits_etcd));
    for (size_t i = 0; i < TOP_KINDS; i++) {
        json_t *rows = json_array();
        for (size_t j = 0; j < report->tables[i].count; j++) {
            output_add(rows, row_json(output, (enum top_kind)i, &report->tables[i].rows[j]));
        }
        output_set(object, names[i], rows);
    }
    overview_set_json(object, &report->overview);
    return object;
}

/* ---- text ---- */

static double sum_of(const struct top_table *table, size_t number)
{
    double sum = 0;
    for (size_t i = 0; i < table->count; i++) {
        sum += table->rows[i].numbers[number];
    }
    return sum;
}

static json_t *label_of(const struct top_row *row)
{
    struct buf name = {0};
    escape_text(buf_slice(&row->name), &name);
    if (is_etcd(row)) {
        buf_print(&name, "  (etcd)");
    } else if (row->database != 0) {
        buf_print(&name, "  (database %u)", row->database);
    }
    if (row->is_native) {
        buf_print(&name, "  (native)");
    }
    return table_cell(&name);
}

static void print_table(FILE *out, enum top_kind kind, const struct top_report *report,
                        size_t count)
{
    const struct top_table *table = &report->tables[kind];
    /* A command has a share of the time, and a prefix a share of the memory. */
    const size_t part = kind == TOP_COMMANDS ? 1 : 0;
    const double whole =
        sum_of(kind == TOP_COMMANDS ? table : &report->tables[TOP_TYPE_MEMORY], part);
    struct output output = {0};
    json_t *rows = json_array();
    for (const struct top_row *row = table->rows; row < table->rows + count; row++) {
        json_t *cells = row_json(&output, kind, row);
        output_set(cells, "label", label_of(row));
        output_set(cells, "share", json_real(whole > 0 ? 100 * row->numbers[part] / whole : 0));
        if (kind == TOP_COMMANDS) {
            output_set(cells, "ms_each", json_sprintf("%.3f", ms_each(row)));
        }
        output_add(rows, cells);
    }
    (void)fputc('\n', out);
    table_print(out, columns[kind], rows);
    json_decref(rows);
    output_done(&output);
}

/* Gives each table a row in turn, until all have what they need or the lines are used up. */
static void share_lines(const struct top_report *report, size_t used, size_t lines,
                        size_t ret_rows[TABLES])
{
    for (size_t i = 0; i < TABLES; i++) {
        const size_t count = report->tables[i].count;
        ret_rows[i] = count > 0 ? 1 : 0;
        used += count > 0 ? TABLE_LINES + 1 : 0;
    }
    for (bool has_grown = true; has_grown && used < lines;) {
        has_grown = false;
        for (size_t i = 0; i < TABLES && used < lines; i++) {
            if (ret_rows[i] < report->tables[i].count && ret_rows[i] < ROWS_MAX) {
                ret_rows[i]++;
                used++;
                has_grown = true;
            }
        }
    }
}

static void print_summary(FILE *out, const struct top_report *report)
{
    (void)fprintf(out, "%zu of %zu servers", report->counted, report->server_count);
    if (report->witnesses > 0) {
        (void)fprintf(out, " and %u witness%s", (unsigned)report->witnesses,
                      report->witnesses == 1 ? "" : "es");
    }
    (void)fprintf(out, ", %.0f reads/s, %.0f writes/s, %llu keys", report->reads, report->writes,
                  (unsigned long long)report->keys + report->overview.numbers[OVERVIEW_ETCD_KEYS]);
    if (top_report_is_scanning(report)) {
        const double share = (double)report->scan.scanned / (double)report->scan.total;
        (void)fprintf(out, " (sizes are incomplete: %d%% scanned)", (int)(100 * share));
    }
    (void)fputc('\n', out);
}

static void print_types(FILE *out, const struct top_table *types)
{
    struct buf line = {0};
    for (size_t i = 0; i < types->count; i++) {
        const struct top_row *row = &types->rows[i];
        char size[SIZE_TEXT];
        buf_print(&line, "%s", i == 0 ? "Memory by type: " : ", ");
        escape_text(buf_slice(&row->name), &line);
        if (row->database != 0 && !is_etcd(row)) {
            buf_print(&line, " (database %u)", row->database);
        }
        buf_print(&line, " %s", overview_describe_size((uint64_t)row->numbers[0], size));
    }
    (void)fprintf(out, "%.*s\n", (int)line.size, (const char *)line.data);
    buf_done(&line);
}

/* Returns the number of lines, which fit 80 columns. */
static size_t print_omissions(FILE *out, const struct top_report *report)
{
    size_t lines = 0;
    if (report->omits_databases) {
        (void)fputs("Some databases are omitted: they need +select.\n", out);
        lines++;
    }
    if (report->omits_etcd) {
        (void)fputs("etcd keys are omitted: they need +kv.etcd, and +sync after `auth enable`.\n"
                    "etcd users can see their keys on the console's Memory tab.\n",
                    out);
        lines += 2;
    }
    return lines;
}

void top_output_text(FILE *out, const struct top_report *report, size_t lines)
{
    const struct top_table *types = &report->tables[TOP_TYPE_MEMORY];
    size_t rows[TABLES];
    print_summary(out, report);
    const size_t used = print_omissions(out, report) + (types->count > 0 ? 2 : 1);
    share_lines(report, used, lines, rows);
    if (types->count > 0) {
        print_types(out, types);
    }
    for (size_t i = 0; i < TABLES; i++) {
        if (rows[i] > 0) {
            print_table(out, (enum top_kind)i, report, rows[i]);
        }
    }
}
