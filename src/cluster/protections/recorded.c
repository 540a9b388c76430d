#include "cluster/protections/recorded.h"

#include "cluster/node.h"
#include "cluster/protections/protections.h"
#include "cluster/tls.h"

#include <inttypes.h>

/* ---- writing ---- */

static void put_line(const char *option, struct slice value, struct buf *out)
{
    if (value.size > 0 && memchr(value.data, '\n', value.size) == NULL) {
        buf_print(out, "%s = %.*s\n", option, SLICE_ARGS(value));
    }
}

static void put_protection(const struct kvapp_node *node, const char *option, struct buf *out)
{
    struct buf value = {0};
    protection_named(option)->describe(node, &value);
    put_line(option, buf_slice(&value), out);
    buf_done(&value);
}

static void put_audit(void *out, const struct kvapp_setting *setting)
{
    if (strcmp(setting->name, "audit") == 0) {
        put_line(setting->name, slice_of_string(setting->value), out);
    }
}

void recorded_describe(const struct kvapp_node *node, struct buf *out)
{
    const struct kvapp_settings *settings = node->options.settings;
    /* The audit log of an embedding program is a function, which no option can restore. */
    const bool has_audit = node->options.audit != NULL && settings != NULL;
    if (node->tls->tls == NULL && !has_audit) {
        return;
    }
    buf_print(out, "cluster = %016" PRIx64 "\n", node->cluster_id);
    if (node->tls->tls != NULL) {
        put_protection(node, "tls", out);
        put_protection(node, "tls-clients", out);
        put_protection(node, "tls-ca", out);
    }
    if (has_audit) {
        put_line("audit-keys", slice_of_string(node->config.audit_keys), out);
        settings->list(settings->context, put_audit, out);
    }
}

/* ---- reading ---- */

static struct slice find_value(struct slice text, const char *prefix)
{
    const size_t skipped = strlen(prefix);
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        const struct slice line =
            slice_of(text.data, end == NULL ? text.size : (size_t)(end - text.data));
        if (slice_has_prefix(line, slice_of_string(prefix))) {
            return slice_of(line.data + skipped, line.size - skipped);
        }
        text = end == NULL ? slice_of(NULL, 0) : slice_of(end + 1, text.size - line.size - 1);
    }
    return slice_of(NULL, 0);
}

struct recorded_protections recorded_parse(struct slice text)
{
    return (struct recorded_protections){
        .cluster = find_value(text, "cluster = "),
        .tls = find_value(text, "tls = "),
        .tls_clients = find_value(text, "tls-clients = "),
        .tls_ca = find_value(text, "tls-ca = "),
        .audit_keys = find_value(text, "audit-keys = "),
        .audit = find_value(text, "audit = "),
    };
}

/* ---- comparing ---- */

bool recorded_are_alike(const struct recorded_protections *one,
                        const struct recorded_protections *other)
{
    return slice_equal(one->cluster, other->cluster) && slice_equal(one->tls, other->tls) &&
           slice_equal(one->tls_clients, other->tls_clients) &&
           slice_equal(one->tls_ca, other->tls_ca) &&
           slice_equal(one->audit_keys, other->audit_keys) &&
           (one->audit.size == 0) == (other->audit.size == 0);
}

/* Returns 0 for the strictest value. An option that is not set has the weakest one. */
static size_t rank_of(const char *option, struct slice value)
{
    const char *const *choices = protection_named(option)->by_strictness;
    size_t rank = 0;
    while (rank + 1 < PROTECTION_CHOICES_MAX &&
           !slice_equal(value, slice_of_string(choices[rank]))) {
        rank++;
    }
    return rank;
}

size_t recorded_find_lost(const struct recorded_protections *recorded,
                          const struct recorded_protections *present,
                          struct lost_protection ret_lost[LOST_PROTECTIONS_MAX])
{
    size_t count = 0;
    if (rank_of("tls", present->tls) > rank_of("tls", recorded->tls)) {
        ret_lost[count++] = (struct lost_protection){"tls", recorded->tls};
    }
    if (rank_of("tls-clients", present->tls_clients) >
        rank_of("tls-clients", recorded->tls_clients)) {
        ret_lost[count++] = (struct lost_protection){"tls-clients", recorded->tls_clients};
    }
    if (recorded->audit.size > 0 && present->audit.size == 0) {
        ret_lost[count++] = (struct lost_protection){"audit", recorded->audit};
    }
    if (recorded->audit_keys.size > 0 && present->audit_keys.size == 0) {
        ret_lost[count++] = (struct lost_protection){"audit-keys", recorded->audit_keys};
    }
    return count;
}

void recorded_put_lost(const struct lost_protection *lost, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        buf_print(out, "%s%s = %.*s", i == 0 ? "" : ", ", lost[i].option,
                  SLICE_ARGS(lost[i].value));
    }
}
