/* Uses what the headers of 6c11fd36 added to those of e33d4c93, as an application of that time did.
 */
#include "program.h"

#include <kvapp/raft.h>

void check_places_6c11fd36(void)
{
    EXPECT(KVAPP_ACTIVITY_LARGE_ETCD_KEY == 6 && KVAPP_ACTIVITY_PREFIX_MEMORY == 7);
    EXPECT(KVAPP_ACTIVITY_TYPE_MEMORY == 8 && KVAPP_ACTIVITY_MEMORY_SCAN == 9);
    EXPECT(KVAPP_ACTIVITY_OMITTED == 10 && KVAPP_ACTIVITY_ETCD_DATABASE == 255);
    EXPECT(RAFT_HEARTBEAT_ASKED == RAFT_COMMIT_RECALLED + 1);
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(node.command_time_limit_ms == 60000 && node.script_time_limit_ms == 5000);
    EXPECT(node.archive_retention == UINT64_C(4) << 30);
}

void set_options_6c11fd36(struct kvapp_node_options *options)
{
    options->command_time_limit_ms = 0;
    options->script_time_limit_ms = 30000;
    options->archive_retention = 1073741824;
}
