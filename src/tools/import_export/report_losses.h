/* Prints the list of losses of an import or export. */
#ifndef TOOLS_IMPORT_EXPORT_REPORT_LOSSES_H
#define TOOLS_IMPORT_EXPORT_REPORT_LOSSES_H

#include "store/encoding/losses.h"

#include <stdio.h>

/* Returns whether all losses are accepted. */
static inline bool transfer_report_losses(const struct losses *losses)
{
    struct buf text = {0};
    losses_describe(losses, &text);
    if (text.size > 0) {
        (void)fwrite(text.data, 1, text.size, stderr);
    }
    buf_done(&text);
    return losses_count_unaccepted(losses) == 0;
}

#endif
