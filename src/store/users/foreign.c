/*
 * The commands and ACL categories of Redis 8.8 and its modules that are neither in kvapp nor in
 * Redis 7.0. A rule may name them, so that users can be copied from Redis and back. Such a rule is
 * stored, but allows and denies nothing.
 */
#include "store/users/command_set.h"

static const char *const names[] = {
    "@array @cms @cuckoo @tdigest @timeseries @topk",
    "cluster|migration cluster|slot-stats cluster|syncslots hotkeys hotkeys|get hotkeys|help "
    "hotkeys|reset hotkeys|start hotkeys|stop trimslots",
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
    "armset arnext arop arring arscan arseek arset",
    "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
    "cf.add cf.addnx cf.compact cf.count cf.debug cf.del cf.exists cf.info cf.insert cf.insertnx "
    "cf.loadchunk cf.mexists cf.reserve cf.scandump",
    "cms.incrby cms.info cms.initbydim cms.initbyprob cms.merge cms.query",
    "ft.add ft.del ft.dictadd ft.dictdel ft.dictdump ft.get ft.mget ft.safeadd ft.spellcheck "
    "ft.synadd",
    "tdigest.add tdigest.byrank tdigest.byrevrank tdigest.cdf tdigest.create tdigest.info "
    "tdigest.max tdigest.merge tdigest.min tdigest.quantile tdigest.rank tdigest.reset "
    "tdigest.revrank tdigest.trimmed_mean",
    "topk.add topk.count topk.incrby topk.info topk.list topk.query topk.reserve",
    "ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby "
    "ts.info ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex ts.range ts.revrange",
};

bool access_is_foreign(struct slice name)
{
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_is_one_of(name, names[i])) {
            return true;
        }
    }
    return false;
}
