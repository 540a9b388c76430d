# Prometheus alerts for kvapp. "Metrics" in docs/MONITORING.md explains how to load them. The
# annotation `runbook` points to the relevant section of the manual.
#
# The job that scrapes the servers is called `kvapp`. A job with another name, such as `etcd`, is
# recognized once Prometheus has reached one of its servers, and until a day after that. The label
# `cluster` tells clusters apart, together with `namespace` in Kubernetes. The targets of a sharded
# cluster also need the label `shard`. An alert with that label concerns only that shard.
# None of these alerts fires during a rolling restart.

groups:
  - name: kvapp
    rules:
      - alert: KvappNoLeader
        # A server that does not respond counts as having no leader, so that this alert also
        # fires when all servers are down.
        expr: |-
          max by (job, namespace, cluster, shard) (
            kvapp_raft_has_leader
              or up{job="kvapp"} * 0
              or up * 0 and on (job, namespace, cluster, shard) last_over_time(kvapp_build_info[1d])
          ) == 0
        # An election takes less than a second. Two missed scrapes are no reason to wake somebody.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has no leader
          description: >-
            Writes fail, and only stale reads are served. Start the servers that are down, or fix
            the network between them. The cluster recovers as soon as a majority is up. If that
            majority includes a witness, a data member may have to catch up first.
          runbook: docs/TROUBLESHOOTING.md#no-leader

      - alert: KvappClusterGone
        # Pods that cannot start have no address, so Prometheus has no targets and no `up` for them.
        # This alert resolves after a day, since the cluster may have been removed on purpose.
        # The last line ignores the old series of targets that have got the label `shard`.
        expr: |-
          group by (job, namespace, cluster, shard) (
            last_over_time(up{job="kvapp"}[1d]) or last_over_time(kvapp_build_info[1d])
          ) unless group by (job, namespace, cluster, shard) (up)
          unless group by (job, namespace, cluster) (up)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Prometheus has lost all targets of cluster {{ $labels.cluster }}
          description: >-
            In Kubernetes, `kubectl describe pod` shows why the pods do not start. If the cluster
            was removed or renamed on purpose, silence this alert for a day.
          runbook: docs/TROUBLESHOOTING.md#no-leader

      - alert: KvappShardNotServing
        expr: |-
          min by (job, namespace, cluster, shard) (kvapp_problem{problem="shard_not_serving"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Shard {{ $labels.shard }} of cluster {{ $labels.cluster }} serves no keys
          description: >-
            It has a leader, but is new, restored or replaced. `kvapp client health` shows the fix,
            which is usually `kvapp client shard assemble`.
          runbook: docs/TROUBLESHOOTING.md#shards

      - alert: KvappShardUnreachable
        # The other shards report this, so it fires even if Prometheus does not scrape that shard.
        expr: max by (job, namespace, cluster, shard, of_shard) (kvapp_shard_up) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Shard {{ $labels.shard }} cannot reach shard {{ $labels.of_shard }}
          description: >-
            In cluster {{ $labels.cluster }}, changes of users and published messages do not reach
            all shards. Start the servers, or fix the network between the shards' peer ports.
          runbook: docs/TROUBLESHOOTING.md#shards

      - alert: KvappShardUsersBehind
        expr: max by (job, namespace, cluster) (kvapp_problem{problem="shard_users_behind"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A shard of cluster {{ $labels.cluster }} has outdated users and settings
          description: >-
            Deleted users and old passwords still work there. `kvapp client health` names the shard,
            and shows why it cannot write.
          runbook: docs/TROUBLESHOOTING.md#shards

      - alert: KvappShardLabelMissing
        # Without the label, one shard's leader would hide that another shard has none.
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_shard_number)
            != min by (job, namespace, cluster, shard) (kvapp_shard_number)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot tell the shards of cluster {{ $labels.cluster }} apart
          description: >-
            Other alerts may not fire, and the dashboard's totals are wrong. Give each target the
            label `shard`, with the number of its shard.
          runbook: docs/MONITORING.md#metrics

      - alert: KvappDiskFull
        expr: kvapp_problem{problem="disk_full"} == 1
        # The disks of a cluster fill up together, and with a majority of them full no key can be
        # written. So there is no time to lose.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} in cluster {{ $labels.cluster }} is full
          description: >-
            This server cannot store new writes. Once that is true of a majority, the cluster
            rejects writes. Free disk space or grow the volume. The server recovers automatically.
          runbook: docs/TROUBLESHOOTING.md#disk-full

      - alert: KvappWritesBlocked
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="writes_blocked"}) == 1
            unless max by (job, namespace, cluster, shard) (
              kvapp_problem{problem="memory_full"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has a leader, but cannot commit writes
          description: >-
            Too few servers can store writes, for example because one disk is full and another
            server is down. `kvapp client health` names them.
          runbook: docs/TROUBLESHOOTING.md#writes-are-blocked

      - alert: KvappMemoryFull
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="memory_full"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} rejects writes because a server is out of memory
          description: >-
            Reads and deletes still work. `kvapp client health` shows the server, what uses its
            memory, and the fix. Writes resume within seconds once memory is available.
          runbook: docs/MEMORY.md

      - alert: KvappServerHeld
        # A cluster that can void the entry automatically does so within seconds.
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="held"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} is blocked by a write that crashes servers
          description: >-
            `kvapp client health` shows the entry and the fix. If a member is down, start it.
            Otherwise see `kvapp client quarantine void --dry-run`.
          runbook: docs/RECOVERY.md#a-request-crashes-servers

      - alert: KvappStatesDiverged
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="diverged"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The data members of cluster {{ $labels.cluster }} have different states
          description: >-
            No third state shows which one is right, so the cluster keeps both and refuses clients.
            `kvapp client health` explains how to choose.
          runbook: docs/RECOVERY.md#diverged-states-with-a-witness

      - alert: KvappRequestQuarantined
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="quarantine"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A request has crashed a server of cluster {{ $labels.cluster }}
          description: >-
            The request is rejected for 15 minutes. `kvapp client health` shows its command and key.
            Stop the client that sends it, and report the bug.
          runbook: docs/RECOVERY.md#a-request-crashes-servers

      - alert: KvappMemoryLow
        # Followers still report this when the leader already refuses writes.
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="memory_low"}) == 1
            unless max by (job, namespace, cluster, shard) (
              kvapp_problem{problem="memory_full"}) == 1
        # Key expiry may resolve this.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} is low on memory and will soon reject writes
          description: >-
            Data or clients use 90% of the capacity of the server with the least memory.
            `kvapp client health` shows the server, what uses its memory, and the fix.
          runbook: docs/MEMORY.md

      - alert: KvappServerDown
        expr: |-
          up{job="kvapp"} == 0
            or up == 0 and on (job, namespace, cluster, shard) last_over_time(kvapp_build_info[1d])
        # A restart takes seconds, a reboot a few minutes.
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} is down
          description: >-
            The cluster works as long as a majority of its servers is up. Check the end of this
            server's log for the cause, and restart it. If its disk is lost, replace the server. If
            it is running, Prometheus may need credentials because authentication was enabled.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappMemberAway
        # More members are disconnected from the leader than KvappServerDown reports.
        expr: |-
          sum by (job, namespace, cluster, shard) (kvapp_member_connected == bool 0)
            > sum by (job, namespace, cluster, shard) (up == bool 0)
        # A restarted server rejoins once it has loaded its keys.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Members of cluster {{ $labels.cluster }} are not connected to its leader
          description: >-
            {{ $value }} members are disconnected. `kvapp client member list` shows which ones.
            Start them, fix the network between them and the leader, or remove those that are
            permanently gone.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappMemberBehind
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="member_behind"}) == 1
        # A new or restarted server first catches up. At the usual --snapshot-rate it receives
        # 38 GB in ten minutes.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member of cluster {{ $labels.cluster }} is lagging behind the leader
          description: >-
            `kvapp client health` shows which one. Until it catches up, the cluster tolerates fewer
            failures. Unless the member is new, its disk, network or CPU is too slow.
          runbook: docs/TROUBLESHOOTING.md#a-follower-lags

      - alert: KvappMemberTooSmall
        expr: |-
          max by (job, namespace, cluster, shard, problem) (
            kvapp_problem{problem=~"too_small|early_eviction"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} reports {{ $labels.problem }}
          description: >-
            A member has too little memory or disk space for the data. `kvapp client health` names
            it.
          runbook: docs/TROUBLESHOOTING.md#a-member-is-too-small

      - alert: KvappNoRedundancy
        # Only clusters with a witness report this problem and the next one.
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="no_redundancy"}) == 1
        # It may last through a whole rolling restart.
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} is one failure from an outage
          description: >-
            A voter is down or behind, or only one data member votes. `kvapp client health` shows
            the cause. Do not stop another server.
          runbook: docs/MONITORING.md#witnesses

      - alert: KvappSlowFailover
        expr: max by (job, namespace, cluster, shard) (kvapp_problem{problem="slow_failover"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A failover of cluster {{ $labels.cluster }} would be slow
          description: >-
            The leader commits writes with the witness, while another data member is behind. After
            a failover, clients would wait for it to catch up. Check its disk, network and CPU.
          runbook: docs/MONITORING.md#witnesses

      - alert: KvappWitnessProblem
        # Prometheus does not scrape a witness. Every data member exports its metrics.
        expr: |-
          max by (job, namespace, cluster, shard, member, problem) (kvapp_witness_problem{
            problem=~"witness_(damaged|disk_low|level)|disk_full|certificate|too_small"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A witness of cluster {{ $labels.cluster }} reports {{ $labels.problem }}
          description: >-
            The cluster may not survive the loss of a data member. `kvapp client health` shows the
            fix for node {{ $labels.member }}.
          runbook: docs/MONITORING.md#witnesses

      - alert: KvappWitnessRestarts
        expr: |-
          max by (job, namespace, cluster, shard, member) (
            changes(kvapp_witness_start_time_seconds[15m])) > 3
        labels:
          severity: warning
        annotations:
          summary: A witness of cluster {{ $labels.cluster }} keeps restarting
          description: >-
            Node {{ $labels.member }} restarted {{ $value }} times in 15 minutes. Check its log just
            before each restart. If the log shows no cause, it may have been OOM-killed.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappServerRestarts
        # A server in a crash loop is never down for five minutes.
        expr: |-
          changes(process_start_time_seconds{job="kvapp"}[15m]) > 3
            or changes(process_start_time_seconds[15m]) > 3
              and on (job, namespace, cluster, shard) last_over_time(kvapp_build_info[1d])
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} keeps restarting
          description: >-
            The server restarted {{ $value }} times in 15 minutes. Check its log just before each
            restart. If the log shows no cause, the server may have been OOM-killed.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappLeaderChanges
        # A rolling restart of five servers changes the leader at most five times.
        expr: |-
          max by (job, namespace, cluster, shard) (
            increase(kvapp_raft_leader_changes_total[15m])) > 6
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} has frequent leader changes
          description: >-
            The leader changed {{ printf "%.0f" $value }} times in 15 minutes, and writes stalled
            each time. Usually the CPU or the network is too busy for the election timeout.
          runbook: docs/TROUBLESHOOTING.md#frequent-elections

      - alert: KvappSlowDisk
        # Only the leader measures its disk. An SSD needs a few milliseconds for a sync, and a hard
        # disk up to 30.
        expr: |-
          histogram_quantile(0.99, sum by (job, namespace, cluster, shard, instance, le) (
            rate(kvapp_write_phase_duration_seconds_bucket{phase="disk"}[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} in cluster {{ $labels.cluster }} is slow
          description: >-
            The 99th percentile of the sync latency is {{ $value | humanizeDuration }}, and every
            write waits for the disks of a majority. Check what else uses this disk, or transfer
            leadership (`kvapp client leader transfer`) and replace the disk.
          runbook: docs/MEMBERSHIP.md#changing-the-leader

      - alert: KvappRequestsFail
        # Some errors are caused by clients, such as a command on the wrong type. When one
        # request in twenty fails for ten minutes, something is broken on either side. With few
        # clients one mistake is a large share, so there must also be an error every ten seconds.
        expr: |-
          (sum by (job, namespace, cluster, shard) (
            rate(kvapp_request_duration_seconds_count{result="error"}[5m])) > 0.1)
          / sum by (job, namespace, cluster, shard) (
            rate(kvapp_request_duration_seconds_count[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Requests to cluster {{ $labels.cluster }} are failing
          description: >-
            {{ $value | humanizePercentage }} of requests return an error. If no other alert
            explains why, check `kvapp client health` and the application's logs.
          runbook: docs/TROUBLESHOOTING.md

      - alert: KvappClientsRejected
        # Ignore short connection spikes.
        expr: increase(kvapp_connections_rejected_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} rejects clients
          description: >-
            The server has reached its connection limit. Look for clients that open more connections
            than they need, or raise --clients-max and the server's limit on open files.
          runbook: docs/TROUBLESHOOTING.md#too-many-connections

      - alert: KvappTwoClusters
        expr: kvapp_problem{problem="other_cluster"} == 1
        # A server bootstrapped alone has this problem until the others are added.
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The servers of {{ $labels.cluster }} have formed separate clusters
          description: >-
            Servers that should be in one cluster have different data, and one of them may reject
            writes. `kvapp client health` shows the server and the fix.
          runbook: docs/TROUBLESHOOTING.md#two-clusters-by-accident

      - alert: KvappAuditWaits
        expr: kvapp_problem{problem="audit_waits"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The audit log of {{ $labels.instance }} in {{ $labels.cluster }} is blocked
          description: >-
            The server cannot write to its --audit destination, and will soon drop lines. `kvapp
            client health` shows why: a full or hung disk, or a blocked pipe or journal.
          runbook: docs/SECURITY.md#audit-log

      - alert: KvappProtectionsDiffer
        # Every server reports the same differences. They are normal while an operator changes an
        # option on one server after the other.
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="protections_differ"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The members of cluster {{ $labels.cluster }} have different security options
          description: >-
            A client can avoid a protection, such as client certificates or the audit log, by
            connecting to the member that lacks it. `kvapp client health` names the option and the
            members.
          runbook: docs/MONITORING.md#members-with-different-protections

      - alert: KvappProtectionsLost
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="protections_lost"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} is less protected than before its restore
          description: >-
            It lacks TLS, client certificates or the audit log. `kvapp client health` names the
            options.
          runbook: docs/BACKUP.md#restoring-a-backup

      - alert: KvappBackupOverdue
        # The leader reports the problem after two intervals of `backup --every`, even if there has
        # never been a good backup. Backups from cron have no interval, and get two days.
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="backup_overdue"}) == 1
            or min by (job, namespace, cluster, shard) (kvapp_backup_age_seconds) > 2 * 86400
              unless max by (job, namespace, cluster, shard) (kvapp_backup_interval_seconds)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} has no recent backup
          description: >-
            `kvapp client health` shows the age and origin of the latest successful backup. Start
            the backup job, or check its output for errors.
          runbook: docs/BACKUP.md

      - alert: KvappArchiveOverdue
        # The leader reports either problem after three minutes and two `--log-every` intervals.
        expr: |-
          max by (job, namespace, cluster, shard) (
            kvapp_problem{problem=~"archive_overdue|archive_gap"})
            == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The log archive of cluster {{ $labels.cluster }} lacks recent writes
          description: >-
            Point-in-time recovery cannot reach these writes. `kvapp client health` shows the
            restorable range. Start the backup job, or check its output for errors.
          runbook: docs/MONITORING.md#log-archive

      - alert: KvappArchiveDamaged
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="archive_damaged"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The log archive of cluster {{ $labels.cluster }} has missing or damaged files
          description: >-
            Some moments may no longer be restorable. `kvapp client health` names a file, and
            `kvapp verify` lists the damage and the remaining ranges.
          runbook: docs/MONITORING.md#log-archive

      - alert: KvappCertificateEnds
        # A one-day certificate always expires soon. The server knows whether it is overdue for
        # renewal: in the last quarter of its lifetime.
        expr: >-
          kvapp_certificate_remaining_seconds < 14 * 86400
            unless ignoring (problem) kvapp_problem{problem="certificate"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The certificate of {{ $labels.instance }} in {{ $labels.cluster }} expires soon
          description: >-
            It expires in {{ $value | humanizeDuration }}. After that, clients and other servers
            cannot connect. Replace the --tls-cert file. The server reloads it automatically.
          runbook: docs/SECURITY.md#certificates

      - alert: KvappClientCertificateEnds
        expr: |-
          max by (job, namespace, cluster, shard) (kvapp_problem{problem="client_certificate"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A client certificate of cluster {{ $labels.cluster }} expires soon
          description: >-
            Its application will then be unable to connect. `kvapp client health` names the users.
          runbook: docs/SECURITY.md#certificates

      - alert: KvappCacheThrashing
        # A cold cache also misses, but does not evict.
        expr: |-
          sum by (job, namespace, cluster, shard) (rate(kvapp_key_misses_total[15m]))
            / sum by (job, namespace, cluster, shard) (
              rate(kvapp_key_hits_total[15m]) + rate(kvapp_key_misses_total[15m])) > 0.5
            and sum by (job, namespace, cluster, shard) (
              increase(kvapp_key_misses_total[15m])) >= 1000
            and max by (job, namespace, cluster, shard) (
              increase(kvapp_evicted_keys_total[15m])) >= 1000
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The cache {{ $labels.cluster }} evicts keys, and most reads miss
          description: >-
            {{ $value | humanizePercentage }} of reads miss. Raise maxmemory, or cache fewer keys.
          runbook: docs/TROUBLESHOOTING.md#a-low-cache-hit-rate

      - alert: KvappMigrationBroken
        expr: max by (job, namespace, cluster, shard) (kvapp_migration_broken_links) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The migration to {{ $labels.cluster }} has failed
          description: >-
            A write from the source failed, so the copy is incomplete. Do not cut over. `kvapp
            client kv.following` shows the error. Fix its cause, and run `kvapp migrate` with
            `--replace`.
          runbook: docs/TROUBLESHOOTING.md#a-migration-has-stopped

      - alert: KvappCopyNotWhole
        expr: |-
          max by (job, namespace, cluster, shard, problem) (
            kvapp_problem{problem=~"migration_(partial|losses|leases)|replica_refused"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A migration, standby site or replica of {{ $labels.cluster }} needs attention
          description: >-
            The problem is {{ $labels.problem }}, so a cut-over or takeover may fail, or a replica
            gets no writes. `kvapp client health` shows the cause and the remedy.
          runbook: docs/TROUBLESHOOTING.md#a-migration-has-stopped

      - alert: KvappCutOverUnfinished
        expr: |-
          min by (job, namespace, cluster, shard) (kvapp_migration_fenced_seconds) > 30
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cut-over to {{ $labels.cluster }} has not finished
          description: >-
            The source was fenced {{ $value | humanizeDuration }} ago, so both sides may be refusing
            writes. Run `kvapp migrate` with --cut-over again, or with --roll-back --force.
          runbook: docs/TROUBLESHOOTING.md#a-migration-has-stopped

      - alert: KvappMigrationSilent
        # A lagging member has outdated reports, so use the minimum.
        expr: |-
          min by (job, namespace, cluster, shard) (kvapp_migration_silence_seconds) > 30
            unless max by (job, namespace, cluster, shard) (kvapp_migration_broken_links) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The migration to {{ $labels.cluster }} has lost contact with its source
          description: >-
            The last contact was {{ $value | humanizeDuration }} ago, so the copy may be outdated.
            Check the source and the network. If `kvapp migrate` has exited, run it again.
          runbook: docs/TROUBLESHOOTING.md#a-migration-has-stopped

      - alert: KvappIndexOutOfMemory
        expr: kvapp_problem{problem="index_out_of_memory"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A search index does not fit on {{ $labels.instance }}
          description: >-
            Its queries fail on this server, while keys are still served. `kvapp client health`
            names the index. Add memory, delete keys or drop an index.
          runbook: docs/SEARCH.md#monitoring

      - alert: KvappIndexBuildSlow
        # Every restart rebuilds the indexes, so only a long build is a problem.
        expr: kvapp_problem{problem="index_building"} == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A search index has been building on {{ $labels.instance }} for 30 minutes
          description: >-
            Its queries wait or are slow. `kvapp client health` shows the progress. If that does not
            rise, give the server more CPU time, or write vectors more slowly.
          runbook: docs/SEARCH.md#monitoring

      - alert: KvappIndexInvalidKeys
        expr: max by (job, namespace, cluster, shard) (kvapp_search_invalid_keys) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} has keys that cannot be indexed
          description: >-
            Queries omit these keys, because a value does not fit the index's schema. `kvapp client
            health` names one and the reason. Correct the values or delete the keys.
          runbook: docs/SEARCH.md#monitoring
