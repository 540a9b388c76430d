#include "tools/undo/report.h"

#include "base/amounts.h"
#include "tools/common/shell_quote.h"
#include "tools/common/time_text.h"

#include <inttypes.h>

static const char *const outcome_texts[OUTCOMES] = {
    [OUTCOME_MISSING] = "to restore, missing now",
    [OUTCOME_OVERWRITTEN] = "to restore, replacing the current value",
    [OUTCOME_SAME] = "skipped, already have the old value",
    [OUTCOME_UNAFFECTED] = "skipped, not changed by the mistake",
    [OUTCOME_WRITTEN] = "kept, written after the mistake",
    [OUTCOME_DELETED] = "left deleted, deleted after the mistake",
    [OUTCOME_EXPIRED] = "skipped, TTL or lease has expired",
    [OUTCOME_RACED] = "kept, the cluster has a newer value",
    [OUTCOME_REFUSED] = "refused by the cluster",
};

static void print_mistake(const struct plan *plan, const struct notable_write *mistake)
{
    if (plan->first == 0) {
        printf("Mistake: none found; no matching key was written after the moment\n");
    } else if (plan->first < plan->last) {
        printf("Mistake: all writes in revisions %" PRIu64 " to %" PRIu64 "\n", plan->first,
               plan->last);
    } else if (mistake->index == plan->first) {
        printf("Mistake: revision %" PRIu64 ", %s: %s\n", mistake->index,
               time_text_local(mistake->time_ms).text, mistake->text);
    } else {
        printf("Mistake: revision %" PRIu64 ", which changed no matching key\n", plan->first);
    }
}

void report_plan(const struct plan *plan, const struct notable_write *mistake, const char *obstacle)
{
    const struct kv *past = plan->later->past;
    const struct kv *kv = plan->later->kv;
    printf("Moment:  revision %" PRIu64 ", %s\n", kv_applied_index(past),
           time_text_local(kv_time_ms(past)).text);
    if (plan->replaces) {
        printf("--replace overwrites all matching keys, including those written since.\n");
    } else if (plan->is_foreign) {
        printf("With --other-cluster, later writes are unknown. Keys that exist are kept.\n");
    } else {
        print_mistake(plan, mistake);
        printf("Checked: later writes up to revision %" PRIu64 ", %s\n", kv_applied_index(kv),
               plan->is_current ? "the cluster's latest" : time_text_local(kv_time_ms(kv)).text);
    }
    if (!plan->is_current && !plan->is_foreign && !plan->replaces) {
        printf("Warning: the cluster's newer log cannot be read (%s).\n"
               "Newer values are still kept, but keys deleted after that revision are restored.\n",
               obstacle);
    }
    (void)fflush(stdout);
}

static void print_counts(const struct tally *tally)
{
    for (size_t i = 0; i < OUTCOMES; i++) {
        if (tally->counts[i] > 0) {
            printf("%10" PRIu64 "  %s: %.*s%s\n", tally->counts[i], outcome_texts[i],
                   SLICE_ARGS(buf_slice(&tally->samples[i])),
                   tally->counts[i] > SAMPLES_MAX ? ", ..." : "");
        }
    }
}

static void print_ttls(const struct plan *plan)
{
    const bool is_etcd = key_selection_is_etcd(plan->later->selection);
    if (plan->shifts_ttls) {
        printf(is_etcd ? "Expired leases are granted again, with their old ids and TTLs.\n"
                       : "Keys and hash fields get the TTL that they had left at the mistake.\n");
    } else if (plan->tally.counts[OUTCOME_EXPIRED] > 0) {
        printf(is_etcd
                   ? "To grant the expired leases again and restore their keys, add --shift-ttls.\n"
                   : "To give keys the TTL that they had left at the mistake, add "
                     "--shift-ttls.\n");
    } else {
        printf(is_etcd ? "Keys keep their leases, and get new revisions.\n"
                       : "Keys and hash fields keep their original expiry times.\n");
    }
}

static void print_advice(const struct plan *plan)
{
    const uint64_t *counts = plan->tally.counts;
    if (counts[OUTCOME_WRITTEN] + counts[OUTCOME_DELETED] > 0) {
        printf("If those later writes are part of the mistake, specify its end with --until TIME "
               "or\n--mistake FIRST-LAST. --replace overwrites all matching keys.\n");
    }
    if (plan->later->earliest != 0 && plan->later->earliest < plan->first) {
        printf("Matching keys were also written between the moment and the mistake. For their\n"
               "latest values, use --to-revision %" PRIu64 ".\n",
               plan->first - 1);
    }
    printf("Keys that did not exist at the moment are kept, even if the mistake created them.\n");
    print_ttls(plan);
}

void report_preview(const struct plan *plan, const struct options *options)
{
    const uint64_t *counts = plan->tally.counts;
    printf("\n");
    print_counts(&plan->tally);
    printf("\n");
    print_advice(plan);
    if (counts[OUTCOME_MISSING] + counts[OUTCOME_OVERWRITTEN] == 0) {
        printf("\nThere is nothing to restore.\n");
        return;
    }
    printf("\nThis was a preview. To restore the keys:\n\n");
    report_command(plan, options, stdout);
}

void report_result(const struct plan *plan)
{
    printf("\n%10" PRIu64 "  restored\n", minus(plan->restored, plan->revived));
    print_counts(&plan->tally);
    (void)fflush(stdout);
}

static bool is_pinned(enum option_id id)
{
    return id == OPTION_TO_TIME || id == OPTION_TO_REVISION || id == OPTION_TO_ETCD_REVISION ||
           id == OPTION_UNTIL || id == OPTION_MISTAKE || id == OPTION_YES;
}

/* No option has a secret as its value. Variables and files apply to the next run, too. */
static void print_option(const struct option *option, const struct option_value *value, FILE *out)
{
    if (option->type == OPTION_FLAG && value->number != 0) {
        (void)fprintf(out, " --%s", option->name);
    }
    if (option->type == OPTION_FLAG || option->type == OPTION_SHORT_FORM) {
        return;
    }
    const char *text = (const char *)value->text.data;
    if (option->alone == NULL && text[0] != '-') {
        (void)fprintf(out, " --%s", option->name);
        shell_quote_print(out, text);
        return;
    }
    struct buf word = {0};
    buf_print(&word, "--%s=%s", option->name, text);
    buf_put_u8(&word, 0);
    shell_quote_print(out, (const char *)word.data);
    buf_done(&word);
}

void report_command(const struct plan *plan, const struct options *options, FILE *out)
{
    (void)fputs("    kvapp undo", out);
    shell_quote_print_path(out, (const char *)options->arguments[0].data);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options_typed(options, id) && !is_pinned(id)) {
            print_option(&option_table[id], &options->values[id], out);
        }
    }
    if (plan->chain != 0 && !options_typed(options, OPTION_CHAIN)) {
        (void)fprintf(out, " --chain %016" PRIx64, plan->chain);
    }
    const uint64_t moment = kv_applied_index(plan->later->past);
    (void)fprintf(out, " --to-revision %" PRIu64, moment);
    if (plan->first != 0 && !plan->replaces) {
        (void)fprintf(out, " --mistake %" PRIu64, plan->first);
        if (plan->first < plan->last) {
            (void)fprintf(out, "-%" PRIu64, plan->last);
        }
    }
    (void)fputs(" --yes\n", out);
}
