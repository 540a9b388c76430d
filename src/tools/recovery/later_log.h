/*
 * The archived log after a backup. Restore does not apply it, because members are restored
 * separately and must get the same state, while an archive may still grow.
 */
#ifndef TOOLS_RECOVERY_LATER_LOG_H
#define TOOLS_RECOVERY_LATER_LOG_H

/* If the backup with this path or URL is in an archive whose log continues after it, prints how far
 * the log reaches, and the rewind command that includes it. */
void later_log_report(const char *backup);

#endif
