#include "tools/shell/shard_admin/pin_proposal.h"

enum {
    PREFIXES_MAX = 12,      /* of each kind. With more, pinning everything is simpler. */
    SPREAD_PERCENT_MIN = 1, /* of all keys */
};

struct proposal {
    const struct seen_stem *stems;
    const struct seen_stem *end;
    struct pins pins; /* the present and the added rules */
    struct pin_rules *added;
    size_t counts[PIN_KINDS]; /* of the added rules */
    bool pins_tied;           /* One of the stems that are tied to others is pinned. */
};

#define EACH_STEM(proposal, seen)                                                                  \
    for (const struct seen_stem *seen = (proposal)->stems; seen != (proposal)->end; seen++)

static void add(struct proposal *proposal, enum pin_kind kind, struct slice prefix)
{
    if (pin_rules_add(&proposal->pins.rules, (struct pin_rule){kind, prefix})) {
        (void)pin_rules_add(proposal->added, (struct pin_rule){kind, prefix});
        proposal->counts[kind]++;
    }
}

/* Only a cache gives up atomicity without the operator's choice. */
static bool may_be_loose(const struct proposal *proposal, const struct seen_stem *seen)
{
    const struct slice stem = stem_slice(&seen->stem);
    return pins_is_loose(&proposal->pins, stem) ||
           ((seen->needs & STEM_IS_CACHE) != 0 && stem_is_namespace(stem));
}

static bool needs_pin(const struct proposal *proposal, const struct seen_stem *seen)
{
    return (seen->needs & STEM_NEEDS_PIN) != 0 ||
           ((seen->needs & STEM_MAY_DIVIDE) != 0 && !may_be_loose(proposal, seen)) ||
           ((seen->needs & STEM_IS_TIED) != 0 && proposal->pins_tied);
}

static bool is_pinned(const struct proposal *proposal, const struct seen_stem *seen)
{
    return pins_pin(&proposal->pins, stem_slice(&seen->stem));
}

/* The servers do not record which stems are tied to which, so they all get one placement. */
static bool has_pinned_tie(const struct proposal *proposal)
{
    EACH_STEM(proposal, seen)
    {
        if ((seen->needs & STEM_IS_TIED) != 0 &&
            (needs_pin(proposal, seen) || is_pinned(proposal, seen))) {
            return true;
        }
    }
    return false;
}

static bool must_pin_everything(const struct proposal *proposal)
{
    size_t count = 0;
    EACH_STEM(proposal, seen)
    {
        if (needs_pin(proposal, seen) && !is_pinned(proposal, seen) &&
            (!stem_is_namespace(stem_slice(&seen->stem)) || ++count > PREFIXES_MAX)) {
            return true;
        }
    }
    return false;
}

static bool may_spread(const struct proposal *proposal, struct slice prefix)
{
    EACH_STEM(proposal, seen)
    {
        const bool must_stay = needs_pin(proposal, seen) || (seen->needs & STEM_IS_TIED) != 0;
        if ((seen->needs & STEM_HAS_GAPS) != 0 ||
            (must_stay && slice_has_prefix(stem_slice(&seen->stem), prefix))) {
            return false;
        }
    }
    return stem_is_namespace(prefix);
}

static void pin_everything(struct proposal *proposal, const struct pin_rules *present,
                           uint64_t key_count)
{
    add(proposal, PIN_PINNED, slice_of(NULL, 0));
    proposal->pins_tied = has_pinned_tie(proposal);
    EACH_STEM(proposal, seen)
    {
        const struct slice stem = stem_slice(&seen->stem);
        const bool is_worthwhile =
            (seen->needs & STEM_IS_CACHE) != 0 ||
            (seen->key_count > 0 && 100 * seen->key_count >= SPREAD_PERCENT_MIN * key_count);
        if (is_worthwhile && proposal->counts[PIN_SPREAD] < PREFIXES_MAX &&
            is_pinned(proposal, seen) && !pin_rules_pin(present, stem) &&
            may_spread(proposal, stem)) {
            add(proposal, PIN_SPREAD, stem);
        }
    }
}

void pins_propose(const struct pin_rules *present, const struct seen_stem *stems, size_t count,
                  uint64_t key_count, struct pin_rules *ret_added)
{
    struct proposal proposal = {.stems = stems,
                                .end = count == 0 ? stems : stems + count,
                                .pins.rules = *present,
                                .added = ret_added};
    ret_added->size = 0;
    proposal.pins_tied = has_pinned_tie(&proposal);
    if (!pin_rules_pin(present, slice_of(NULL, 0)) && must_pin_everything(&proposal)) {
        pin_everything(&proposal, present, key_count);
    }
    /* A prefix sorts before the longer ones that it covers. */
    EACH_STEM(&proposal, seen)
    {
        const struct slice stem = stem_slice(&seen->stem);
        if (is_pinned(&proposal, seen)) {
            continue;
        }
        if (needs_pin(&proposal, seen)) {
            add(&proposal, PIN_PINNED, stem);
        } else if ((seen->needs & STEM_MAY_DIVIDE) != 0 && !pins_is_loose(&proposal.pins, stem)) {
            add(&proposal, PIN_LOOSE, stem);
        }
    }
}

bool pins_cover(const struct pin_rules *rules, const struct seen_stem *stems, size_t count)
{
    const struct pins pins = {.rules = *rules};
    bool has_needs = false;
    for (size_t i = 0; i < count; i++) {
        const struct slice stem = stem_slice(&stems[i].stem);
        const unsigned needs = stems[i].needs & (STEM_NEEDS_PIN | STEM_MAY_DIVIDE);
        /* A longer prefix may divide the keys of a stem, unless it makes another stem. */
        const bool may_be_divided = stem.size > 0 && stem.data[stem.size - 1] == ':';
        const bool is_whole =
            pins_pin(&pins, stem) && (!may_be_divided || pin_rules_are_uniform(rules, stem));
        if (needs != 0 && !is_whole && (needs != STEM_MAY_DIVIDE || !pins_is_loose(&pins, stem))) {
            return false;
        }
        has_needs |= stems[i].needs != 0;
    }
    return has_needs;
}
