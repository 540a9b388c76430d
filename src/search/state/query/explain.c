/* The text is for people. It uses Redis's names for clauses, but is not identical. */
#include "search/state/query/explain.h"

#include "base/pause.h"

#include <inttypes.h>

enum { LINE_WORK = 500 };

struct explanation {
    const struct schema *schema;
    size_t size_max;
    struct buf *out;
};

static void put_term(const struct term_pattern *term, struct buf *out)
{
    static const char *const around[][2] = {
        [TERM_EXACT] = {"", ""},
        [TERM_PREFIX] = {"PREFIX{", "*}"},
        [TERM_SUFFIX] = {"SUFFIX{*", "}"},
        [TERM_INFIX] = {"INFIX{*", "*}"},
        [TERM_WILDCARD] = {"WILDCARD{", "}"},
        [TERM_FUZZY] = {"FUZZY{", "}"},
    };
    const struct slice text = term->text.size == 0 ? slice_of_string("\"\"") : term->text;
    buf_print(out, "%s%.*s%s", around[term->form][0], SLICE_ARGS(text), around[term->form][1]);
}

static void put_word(const struct explanation *explanation, const struct clause *clause, int indent)
{
    struct buf *out = explanation->out;
    if (clause->fields != NULL) {
        const char *separator = "";
        buf_put_u8(out, '@');
        for (uint32_t i = 0; i < explanation->schema->field_count; i++) {
            if (field_set_has(clause->fields, i)) {
                buf_print(out, "%s%.*s", separator,
                          SLICE_ARGS(explanation->schema->fields[i].name));
                separator = "|";
            }
        }
        buf_put_u8(out, ':');
    }
    const struct term_pattern *term = &clause->term;
    if (term->stem.size == 0) {
        put_term(term, out);
    } else {
        buf_print(out, "UNION {\n%*s  %.*s\n%*s  +%.*s(expanded)\n%*s}", indent, "",
                  SLICE_ARGS(term->text), indent, "", SLICE_ARGS(term->stem), indent, "");
    }
}

static void put_bound(struct exact_number number, struct buf *out)
{
    char room[DOUBLE_TEXT_SIZE_MAX];
    const struct slice digits = exact_integer_text(number, room);
    if (digits.size > 0) {
        buf_print(out, "%.*s.000000", SLICE_ARGS(digits));
    } else {
        buf_print(out, "%f", number.nearest);
    }
}

static void put_filter(const struct clause *clause, struct buf *out)
{
    const struct slice name = clause->field->name;
    if (clause->kind == CLAUSE_TAG) {
        buf_print(out, "TAG:@%.*s {", SLICE_ARGS(name));
        put_term(&clause->term, out);
        buf_put_u8(out, '}');
    } else if (clause->kind == CLAUSE_RANGE) {
        buf_print(out, "NUMERIC {");
        put_bound(clause->range.low.number, out);
        buf_print(out, " %s @%.*s %s ",
                  clause->range.low.is_excluded ? "<" : "<=", SLICE_ARGS(name),
                  clause->range.high.is_excluded ? "<" : "<=");
        put_bound(clause->range.high.number, out);
        buf_put_u8(out, '}');
    } else if (clause->kind == CLAUSE_CIRCLE) {
        buf_print(out, "GEO %.*s:{%.12g,%.12g --> %.12g m}", SLICE_ARGS(name),
                  clause->circle.center.longitude, clause->circle.center.latitude,
                  clause->circle.radius_m);
    } else if (clause->kind == CLAUSE_MISSING) {
        buf_print(out, "ISMISSING{%.*s}", SLICE_ARGS(name));
    } else {
        buf_print(out, "VECTOR_RANGE {@%.*s <= %.12g}", SLICE_ARGS(name),
                  clause->vector->query.radius);
    }
}

/* The parser has limited the depth. */
static void put_clauses(const struct explanation *explanation, const struct clause *clause,
                        int indent)
{
    static const char *const names[] = {
        [CLAUSE_NOTHING] = "<empty>", [CLAUSE_ALL] = "<WILDCARD>", [CLAUSE_AND] = "INTERSECT {",
        [CLAUSE_OR] = "UNION {",      [CLAUSE_NOT] = "NOT{",       [CLAUSE_OPTIONAL] = "OPTIONAL{",
    };
    struct buf *out = explanation->out;
    for (; clause != NULL && out->size <= explanation->size_max; clause = clause->next) {
        const size_t begin = out->size;
        const bool is_near = clause->kind == CLAUSE_AND && clause->proximity.is_set;
        buf_print(out, "%*s", indent, "");
        if (clause->kind <= CLAUSE_OPTIONAL) {
            buf_print(out, "%s",
                      is_near && clause->proximity.is_phrase ? "EXACT {" : names[clause->kind]);
        } else if (clause->kind == CLAUSE_WORD) {
            put_word(explanation, clause, indent);
        } else if (clause->kind == CLAUSE_KEY) {
            buf_print(out, "KEY {%.*s}", SLICE_ARGS(clause->term.text));
        } else if (clause->kind == CLAUSE_SINCE) {
            buf_print(out, "WRITTEN SINCE {%" PRIu64 "}", clause->revision_min);
        } else {
            put_filter(clause, out);
        }
        pause_point(LINE_WORK + 10 * (out->size - begin));
        if (clause->child != NULL) {
            buf_put_u8(out, '\n');
            put_clauses(explanation, clause->child, indent + 2);
            buf_print(out, "%*s}", indent, "");
        }
        if (is_near && !clause->proximity.is_phrase) {
            buf_print(out, " => {$slop: %" PRIu32 "; $inorder: %s}", clause->proximity.slop,
                      clause->proximity.in_order ? "true" : "false");
        }
        if (clause->weight != 1) {
            buf_print(out, " => {$weight: %g}", clause->weight);
        }
        buf_put_u8(out, '\n');
    }
}

void query_explain(const struct query *query, const struct schema *schema, size_t size_max,
                   struct buf *out)
{
    const struct explanation explanation = {schema, size_max, out};
    const struct vector_clause *nearest = query->nearest;
    if (nearest == NULL) {
        put_clauses(&explanation, query->root, 0);
        return;
    }
    buf_print(out, "VECTOR {\n");
    put_clauses(&explanation, query->root, 2);
    buf_print(out, "} => {K=%" PRIu64 " nearest vectors in @%.*s, yields distance as `%.*s`}\n",
              nearest->query.k, SLICE_ARGS(nearest->field->name),
              SLICE_ARGS(nearest->distance_name));
}
